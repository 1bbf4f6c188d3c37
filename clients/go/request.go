package quorate

// #include <quorate.h>
import "C"

import (
	"bytes"
	"context"
	"net/textproto"
	"strings"
	"unsafe"
)

// A Response is a response of the HTTP API.
type Response struct {
	Status int
	Header textproto.MIMEHeader
	Body   []byte
}

// Request runs a route of the HTTP API, such as GET /metrics, inside this process. It needs no HTTP port. The
// target is the percent-encoded path with its query, and header may be nil or an http.Header. A response with
// an error status is no error.
//
// The request has all permissions, so check a request of your own clients before you pass it on.
func (n *Node) Request(ctx context.Context, method, target string, header map[string][]string, body []byte) (*Response, error) {
	texts := []string{method, target}
	for name, values := range header {
		for _, value := range values {
			texts = append(texts, name+": "+value)
		}
	}
	var r *C.struct_quorate_response
	err := withStrings("the request", texts, func(texts []*C.char) error {
		return n.call(ctx, func(options *C.struct_quorate_call_options, e *C.struct_quorate_error) C.int {
			content := unsafe.Pointer(unsafe.SliceData(body))
			return C.quorate_request(n.node, options, texts[0], texts[1], &texts[2], content, C.size_t(len(body)), &r, e)
		})
	})
	if err != nil {
		return nil, err
	}
	defer C.quorate_response_free(r)
	response := &Response{int(r.status), textproto.MIMEHeader{}, bytes.Clone(unsafe.Slice((*byte)(unsafe.Pointer(r.body)), r.len))}
	for line := r.headers; *line != nil; line = (**C.char)(unsafe.Add(unsafe.Pointer(line), unsafe.Sizeof(*line))) {
		name, value, _ := strings.Cut(C.GoString(*line), ": ")
		response.Header.Add(name, value)
	}
	return response, nil
}
