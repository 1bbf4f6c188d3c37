// Package quorate runs a node of a replicated SQLite database inside a Go program.
//
//	node, err := quorate.Start(ctx, quorate.Options{Config: "node.conf"})
//	if err != nil {
//		return err
//	}
//	defer node.Close()
//	_, err = node.DB().ExecContext(ctx, "INSERT INTO visits VALUES (?)", time.Now())
//
// It uses libquorate through cgo, and finds it with pkg-config. Every node accepts reads and writes. A
// statement waits for a leader, and is applied at most once. Its time limit is the deadline of its context,
// or else the option request-timeout. A write that fails with [ErrUnknown] may have committed.
//
// Any goroutine may use a [Node]. A call that waits occupies a thread.
package quorate

// #cgo pkg-config: quorate
// #include <quorate.h>
// #include <stdlib.h>
//
// void quorateGoLog(uintptr_t handle, char *line);
//
// static void log_line(void *handle, const char *line) { quorateGoLog((uintptr_t)handle, (char *)line); }
//
// static void on_log(struct quorate_options *options, uintptr_t handle)
// {
//     quorate_options_on_log(options, log_line, (void *)handle);
// }
import "C"

import (
	"context"
	"database/sql"
	"maps"
	"math"
	"runtime"
	"runtime/cgo"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
	"unsafe"

	"quorate/internal/fixture"
)

// Options are the options of a node, as in docs/reference/options.md. An empty field sets nothing.
type Options struct {
	Config     string   // an INI file of options; the other fields override it
	Dir        string   // the data directory
	SecretFile string   // a file with the secret that all members share
	ID         uint64   // with Members, for the first start of a new cluster
	Members    []string // such as "1=db1:7001", the same on each member
	Join       []string // with Listen, in place of ID and Members: addresses of members
	Listen     string   // this node's peer address

	// More has any other options by name, such as "http": "" to open no HTTP port.
	More map[string]string

	// Log gets the node's log lines, one at a time, in place of standard error. It must not call Close.
	Log func(line string)
}

func (o *Options) apply(to *C.struct_quorate_options) error {
	values := map[string]string{
		"config": o.Config, "dir": o.Dir, "secret-file": o.SecretFile, "listen": o.Listen,
		"members": strings.Join(o.Members, ","), "join": strings.Join(o.Join, ","),
	}
	if o.ID != 0 {
		values["id"] = strconv.FormatUint(o.ID, 10)
	}
	maps.DeleteFunc(values, func(_, value string) bool { return value == "" })
	for name, value := range o.More {
		if _, isSet := values[name]; isSet {
			return newError(ErrInvalid, "the option "+name+" is set twice: remove it from More")
		}
		values[name] = value
	}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		err := withStrings("an option", []string{name, values[name]}, func(pair []*C.char) error {
			var e C.struct_quorate_error
			if C.quorate_options_set(to, pair[0], pair[1], &e) != 0 {
				return errorOf(&e)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// withStrings calls use with copies of texts for C, and a nil after them.
func withStrings(what string, texts []string, use func([]*C.char) error) error {
	copies := make([]*C.char, len(texts)+1)
	for i, text := range texts {
		if err := checkText(what, text); err != nil {
			return err
		}
		copies[i] = C.CString(text)
		defer C.free(unsafe.Pointer(copies[i]))
	}
	return use(copies)
}

// A function calls the library, and returns its code.
type function func(*C.struct_quorate_call_options, *C.struct_quorate_error) C.int

// call runs f with the options of ctx. They are also the thread's limits, for functions that take no options.
func call(ctx context.Context, f function) error {
	cancel := newCancelFlag()
	defer cancel.free()
	options, err := optionsOf(ctx, settingsOf(ctx), cancel)
	if err != nil {
		return err
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	C.quorate_limit_calls(options.timeout_ms, options.cancel)
	defer C.quorate_limit_calls(0, nil)

	var e C.struct_quorate_error
	cancel.during(ctx, func() {
		if f(&options, &e) != 0 {
			err = withCause(ctx, errorOf(&e))
		}
	})
	return err
}

// A Node is a running member of a cluster.
type Node struct {
	node *C.struct_quorate
	hold *C.struct_quorate_db // keeps node allocated for the calls that Close overtakes
	db   *sql.DB
	log  cgo.Handle // of Options.Log, or 0

	mutex   sync.Mutex
	closed  bool
	calls   sync.WaitGroup // those between enter and leave
	closing sync.Once

	done chan struct{}
	err  error // set before done is closed
}

// Start starts a node, and returns when it runs, even if there is no leader yet. The context limits only the
// start, such as the wait to join a cluster.
func Start(ctx context.Context, options Options) (*Node, error) {
	set := C.quorate_options_new()
	if set == nil {
		return nil, newError(ErrNoMemory, "out of memory for options")
	}
	defer C.quorate_options_free(set)
	if err := options.apply(set); err != nil {
		return nil, err
	}
	n := &Node{done: make(chan struct{})}
	if options.Log != nil {
		n.log = cgo.NewHandle(options.Log)
		C.on_log(set, C.uintptr_t(n.log))
	}
	err := call(ctx, func(_ *C.struct_quorate_call_options, e *C.struct_quorate_error) C.int {
		return C.quorate_start(set, &n.node, e)
	})
	if err != nil {
		n.stop()
		return nil, err
	}
	return n.open()
}

func init() {
	fixture.Adopt = func(node unsafe.Pointer) (any, error) {
		return (&Node{node: (*C.struct_quorate)(node), done: make(chan struct{})}).open()
	}
}

// open completes a Node whose node runs. After an error, it has stopped that node.
func (n *Node) open() (_ *Node, err error) {
	if n.hold, err = openConnection(n.node); err != nil {
		n.stop()
		return nil, err
	}
	n.db = sql.OpenDB(connector{n})
	n.db.SetMaxIdleConns(idleConnections)
	n.calls.Go(n.awaitEnd)
	return n, nil
}

// A connection is cheap, but with database/sql's default of 2, goroutines would keep preparing their
// statements on new ones.
const idleConnections = 64

func (n *Node) awaitEnd() {
	var e C.struct_quorate_error
	code := C.int(C.QUORATE_TIMEOUT)
	for code == C.QUORATE_TIMEOUT {
		code = C.quorate_wait_end(n.node, milliseconds(time.Hour), &e)
	}
	cause := errorOf(&e)
	n.err = &Error{Code: ErrClosed, Reason: cause.Reason, Message: cause.Message}
	close(n.done)
}

// enter keeps the library's node allocated until leave. It fails after Close.
func (n *Node) enter() error {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	if n.closed {
		return newError(ErrClosed, "the node is closed")
	}
	n.calls.Add(1)
	return nil
}

func (n *Node) leave() { n.calls.Done() }

func (n *Node) call(ctx context.Context, f function) error {
	if err := n.enter(); err != nil {
		return err
	}
	defer n.leave()
	return call(ctx, f)
}

// DB returns the cluster's database. Close closes it.
func (n *Node) DB() *sql.DB { return n.db }

// Migrate runs those steps that have not run in this cluster, in order, each as one transaction. Call it at
// each start: a step runs once, however many instances start together. Only ever append steps. It waits for a
// leader until ctx ends.
func (n *Node) Migrate(ctx context.Context, steps ...string) error {
	return withStrings("a step", steps, func(texts []*C.char) error {
		return n.call(ctx, func(options *C.struct_quorate_call_options, e *C.struct_quorate_error) C.int {
			return C.quorate_migrate_with(n.node, options, &texts[0], C.size_t(len(steps)), e)
		})
	})
}

// Handover gives the node's leadership and vote to other members, and waits for that until ctx ends.
func (n *Node) Handover(ctx context.Context) error {
	return n.call(ctx, func(_ *C.struct_quorate_call_options, e *C.struct_quorate_error) C.int {
		return C.quorate_handover(n.node, forever, e)
	})
}

// Fault injects a fault for a test, such as "cut 2" or "lose-response"; docs/reference/faults.md lists them.
// The node needs the option test-faults.
func (n *Node) Fault(text string) error {
	return withStrings("the fault", []string{text}, func(texts []*C.char) error {
		return n.call(context.Background(), func(_ *C.struct_quorate_call_options, e *C.struct_quorate_error) C.int {
			return C.quorate_fault(n.node, texts[0], e)
		})
	})
}

// forever is the wait of a function that only the end of its context limits, in milliseconds.
const forever = math.MaxInt64 / C.uint64_t(time.Millisecond)

// Done returns a channel that is closed when the node stops: in Close, after a fatal error such as that of a
// disk, or because the cluster has removed it. Close must be called in each case.
func (n *Node) Done() <-chan struct{} { return n.done }

// Err returns nil until Done is closed, and then an [ErrClosed] that says why the node has stopped.
func (n *Node) Err() error {
	select {
	case <-n.done:
		return n.err
	default:
		return nil
	}
}

// Close transfers leadership, and stops the node. Pending and later calls fail. It may be called again, and
// always returns nil.
func (n *Node) Close() error {
	n.closing.Do(func() {
		n.mutex.Lock()
		n.closed = true
		n.mutex.Unlock()
		n.stop()
		n.db.Close()
	})
	return nil
}

func (n *Node) stop() {
	C.quorate_stop(n.node)
	n.calls.Wait()
	C.quorate_db_close(n.hold)
	if n.log != 0 {
		n.log.Delete()
	}
}
