package quorate

// A file that exports a function can define none in C, so this one is apart from node.go.

// #include <stdint.h>
import "C"

import "runtime/cgo"

//export quorateGoLog
func quorateGoLog(handle C.uintptr_t, line *C.char) {
	cgo.Handle(handle).Value().(func(string))(C.GoString(line))
}
