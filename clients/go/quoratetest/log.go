package quoratetest

// A file that exports a function can define none in C, so this one is apart from cluster.go.

// #include <stdint.h>
import "C"

import (
	"fmt"
	"io"
	"runtime/cgo"
)

//export quorateTestGoLog
func quorateTestGoLog(output C.uintptr_t, line *C.char) {
	fmt.Fprintln(cgo.Handle(output).Value().(io.Writer), C.GoString(line))
}
