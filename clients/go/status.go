package quorate

// #include <quorate.h>
import "C"

import (
	"context"
	"errors"
	"unsafe"
)

// A Status is a node's view of its cluster. Request with the target /status returns more.
type Status struct {
	ID         uint64 // this node's id
	Leader     uint64 // the leader's id; 0 if none is known
	Term       uint64
	Ready      bool // the node knows a leader, and has applied that leader's first entry
	Members    []Member
	Conditions []Condition
}

// A Member is a member of the cluster.
type Member struct {
	ID      uint64
	Address string // its peer address
	Votes   bool
}

// A Condition is a lasting problem of this node, as in docs/reference/conditions.md.
type Condition struct{ Name, Severity, Cause, Cure string }

// Leads reports whether this node led and was ready. It may have been deposed since, so make the leader's
// writes with [WithTerm].
func (s Status) Leads() bool { return s.Ready && s.Leader == s.ID }

func statusOf(s *C.struct_quorate_status) Status {
	status := Status{ID: uint64(s.id), Leader: uint64(s.leader), Term: uint64(s.term), Ready: s.ready != 0}
	for _, m := range unsafe.Slice(s.members, s.count) {
		status.Members = append(status.Members, Member{uint64(m.id), C.GoString(m.address), m.votes != 0})
	}
	for _, c := range unsafe.Slice(s.conditions, s.condition_count) {
		status.Conditions = append(status.Conditions,
			Condition{C.GoString(c.name), C.GoString(c.severity), C.GoString(c.cause), C.GoString(c.cure)})
	}
	return status
}

// Watch returns a channel with the current status, and with a new one whenever it changes. A slow receiver
// gets only the newest. The channel is closed when ctx ends or the node stops.
func (n *Node) Watch(ctx context.Context) <-chan Status {
	statuses := make(chan Status, 1)
	dropUnread := func() {
		select {
		case <-statuses:
		default:
		}
	}
	go func() {
		defer close(statuses)
		defer dropUnread()
		for version := C.uint64_t(0); ctx.Err() == nil; {
			var s *C.struct_quorate_status
			err := n.call(ctx, func(_ *C.struct_quorate_call_options, e *C.struct_quorate_error) C.int {
				return C.quorate_wait_status(n.node, version, forever, &s, e)
			})
			if errors.Is(err, ErrClosed) {
				<-n.done // The receiver can then learn the cause from Err.
			}
			if err != nil {
				return
			}
			dropUnread()
			statuses <- statusOf(s)
			version = s.version
			C.quorate_status_free(s)
		}
	}()
	return statuses
}
