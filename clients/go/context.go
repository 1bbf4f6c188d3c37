package quorate

// #include <quorate.h>
// #include <stdlib.h>
import "C"

import (
	"context"
	"sync/atomic"
	"time"
	"unsafe"
)

// A Level says how new the data of a read must be.
type Level int

// The read levels.
const (
	Linearizable Level = C.QUORATE_LINEARIZABLE // the default: sees every write that was acknowledged before the call
	Weak         Level = C.QUORATE_WEAK         // the leader's data, which is stale if a deposed leader responds
	None         Level = C.QUORATE_NONE         // this node's data, however old; needs no leader
	Strong       Level = C.QUORATE_STRONG       // like Linearizable, but goes through the Raft log
)

// settings are the values that a context has for this package.
type settings struct {
	term   uint64
	fenced bool
	level  Level
	wait   time.Duration
}

type settingsKey struct{}

func settingsOf(ctx context.Context) settings {
	if s, ok := ctx.Value(settingsKey{}).(settings); ok {
		return s
	}
	return settings{level: Linearizable}
}

// WithTerm returns a context whose writes commit in the given term of [Status] or not at all. Once that term
// is over, they fail with [ErrDeposed]. The context of BeginTx sets the term of the whole transaction.
func WithTerm(ctx context.Context, term uint64) context.Context {
	s := settingsOf(ctx)
	s.term, s.fenced = term, true
	return context.WithValue(ctx, settingsKey{}, s)
}

// WithLevel returns a context whose reads outside of transactions have the given level.
func WithLevel(ctx context.Context, level Level) context.Context {
	s := settingsOf(ctx)
	s.level = level
	return context.WithValue(ctx, settingsKey{}, s)
}

// WithWait returns a context in which the CALL of a procedure such as queue.take or task.claim waits up to
// the given time for a result. While it waits, it writes nothing.
func WithWait(ctx context.Context, wait time.Duration) context.Context {
	s := settingsOf(ctx)
	s.wait = wait
	return context.WithValue(ctx, settingsKey{}, s)
}

func milliseconds(d time.Duration) C.uint64_t {
	if d <= 0 {
		return 0
	}
	return C.uint64_t((d-1)/time.Millisecond + 1)
}

// The library starts no retry just before its timeout. With this margin the context ends the call first, so
// the error of a call that ran out of time always has the context's error.
const timeoutMarginMS = 250

// timeoutOf returns the library's timeout for a call in ctx; 0 selects the option request-timeout.
func timeoutOf(ctx context.Context) C.uint64_t {
	if deadline, ok := ctx.Deadline(); ok {
		return milliseconds(time.Until(deadline)) + timeoutMarginMS
	}
	return 0
}

// optionsOf returns the options of a call in ctx. It fails if the call must not begin.
func optionsOf(ctx context.Context, s settings, cancel *cancelFlag) (C.struct_quorate_call_options, error) {
	options := C.struct_quorate_call_options{
		size:        C.sizeof_struct_quorate_call_options,
		timeout_ms:  timeoutOf(ctx),
		cancel:      cancel.value,
		leader_term: C.uint64_t(s.term),
		wait_ms:     milliseconds(s.wait),
	}
	if s.fenced && s.term == 0 { // For the library, 0 would switch the fence off.
		return options, newError(ErrInvalid, "no leader has the term 0: pass the term of a Status to WithTerm")
	}
	if ctx.Err() != nil {
		return options, withCause(ctx, newError(ErrTimeout, "the call did not begin"))
	}
	return options, nil
}

// withCause adds the error of ctx to e, if the end of ctx can have caused e.
func withCause(ctx context.Context, e *Error) *Error {
	if err := ctx.Err(); err != nil && (e.Code == ErrUnknown || C.quorate_may_retry(C.int(e.Code)) != 0) {
		e.cause = err
		e.Message = err.Error() + ": " + e.Message
	}
	return e
}

// A cancelFlag tells the library that a context has ended. It is in C's memory, because a connection keeps
// its address.
type cancelFlag struct {
	value *C.int
	isSet chan struct{}
}

func newCancelFlag() *cancelFlag {
	f := &cancelFlag{(*C.int)(C.malloc(C.sizeof_int)), make(chan struct{}, 1)}
	f.store(0)
	return f
}

func (f *cancelFlag) free() { C.free(unsafe.Pointer(f.value)) }

func (f *cancelFlag) store(value int32) { atomic.StoreInt32((*int32)(unsafe.Pointer(f.value)), value) }

// during runs call, and sets the flag if ctx ends meanwhile. The flag is clear when it returns.
func (f *cancelFlag) during(ctx context.Context, call func()) {
	if ctx.Done() == nil {
		call()
		return
	}
	stop := context.AfterFunc(ctx, func() {
		f.store(1)
		f.isSet <- struct{}{}
	})
	call()
	if !stop() {
		<-f.isSet
		f.store(0)
	}
}
