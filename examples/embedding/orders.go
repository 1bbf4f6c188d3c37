// A node in a Go program: 100 goroutines write, each with its own idempotency key.
//
//	go run orders.go CONFIG
package main

// #cgo pkg-config: quorate
// #include <quorate.h>
// #include <stdlib.h>
import "C"

import (
	"fmt"
	"log"
	"os"
	"sync"
	"time"
	"unsafe"
)

func errorOf(code C.int, e *C.struct_quorate_error) error {
	if code == 0 {
		return nil
	}
	return fmt.Errorf("%s: %s", C.GoString(C.quorate_errstr(code)), C.GoString(&e.text[0]))
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func start(config string) *C.struct_quorate {
	var e C.struct_quorate_error
	var node *C.struct_quorate
	path, options := C.CString(config), C.quorate_options_new()
	defer C.free(unsafe.Pointer(path))
	defer C.quorate_options_free(options)

	check(errorOf(C.quorate_options_file(options, path, &e), &e))
	check(errorOf(C.quorate_start(options, &node, &e), &e))
	check(errorOf(C.quorate_wait_ready(node, 30000, &e), &e))
	return node
}

// executeOnce runs sql at most once for key, and repeats it for a minute while the cluster cannot answer.
// The key goes with the call, because a goroutine may change its thread between two calls.
func executeOnce(node *C.struct_quorate, key, sql string, numbers ...int64) error {
	var e C.struct_quorate_error
	text := C.CString(sql)
	options := C.struct_quorate_call_options{size: C.sizeof_struct_quorate_call_options, idempotency_key: C.CString(key)}
	defer C.free(unsafe.Pointer(text))
	defer C.free(unsafe.Pointer(options.idempotency_key))

	values := make([]C.struct_quorate_value, len(numbers)+1) // values[0] exists without numbers, too
	for i, n := range numbers {
		values[i] = C.struct_quorate_value{_type: C.QUORATE_INTEGER, integer: C.int64_t(n)}
	}
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(100 * time.Millisecond) {
		code := C.quorate_execute_with(node, &options, text, &values[0], C.size_t(len(numbers)), nil, &e)
		if (code != C.QUORATE_UNKNOWN && C.quorate_may_retry(code) == 0) || time.Now().After(deadline) {
			return errorOf(code, &e)
		}
	}
}

func count(node *C.struct_quorate) int64 {
	var e C.struct_quorate_error
	var result *C.struct_quorate_result
	sql := C.CString("SELECT count(*) FROM orders")
	defer C.free(unsafe.Pointer(sql))

	check(errorOf(C.quorate_query(node, C.QUORATE_LINEARIZABLE, sql, nil, 0, &result, &e), &e))
	defer C.quorate_result_free(result)
	return int64(C.quorate_result_value(result, 0, 0).integer)
}

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: orders CONFIG")
	}
	node := start(os.Args[1])
	defer C.quorate_stop(node)
	check(executeOnce(node, "create orders", "CREATE TABLE IF NOT EXISTS orders (id)"))

	var writers sync.WaitGroup
	for id := int64(1); id <= 100; id++ {
		writers.Add(1)
		go func(id int64) {
			defer writers.Done()
			check(executeOnce(node, fmt.Sprint("order ", id), "INSERT INTO orders VALUES (?)", id))
		}(id)
	}
	writers.Wait()
	fmt.Println(count(node), "orders")
}
