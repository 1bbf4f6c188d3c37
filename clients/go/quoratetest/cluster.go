// Package quoratetest runs a cluster inside a test, on free ports, and injects faults into its nodes.
//
//	cluster := quoratetest.Start(t, 3)
//	cluster.Crash(cluster.Leader())
//	_, err := cluster.Node(cluster.Leader()).DB().Exec("CREATE TABLE t (x)")
//
// Nodes are numbered from 1. A node's number is also its id, until Wipe gives it a new id. A method that fails
// ends the test, so call it on the test's goroutine. One that waits gives up after 30 s. Tests may be parallel.
package quoratetest

// #cgo pkg-config: quorate
// #include <quorate_test.h>
// #include <stdlib.h>
//
// void quorateTestGoLog(uintptr_t output, char *line);
//
// static void log_line(void *output, const char *line) { quorateTestGoLog((uintptr_t)output, (char *)line); }
//
// static void on_log(struct quorate_options *options, uintptr_t output)
// {
//     quorate_options_on_log(options, log_line, (void *)output);
// }
import "C"

import (
	"runtime/cgo"
	"strings"
	"testing"
	"unsafe"

	"quorate"
	"quorate/internal/fixture"
)

// All stands for each node, in place of a number. Faults then skip the nodes that are down.
const All = int(C.QUORATE_TEST_ALL)

// A Cluster is a cluster whose nodes run in this process.
type Cluster struct {
	t       testing.TB
	cluster *C.struct_quorate_test
	nodes   map[int]*quorate.Node // those that Node has returned since their start
	failure C.struct_quorate_error
}

// Start starts count nodes, and returns when all are ready. They log to the test's output, and are deleted
// when the test ends. Options such as "election-timeout=1s" apply to each node; quorate_test.h has the defaults.
func Start(t testing.TB, count int, options ...string) *Cluster {
	t.Helper()
	c := &Cluster{t: t, nodes: map[int]*quorate.Node{}}
	set := C.quorate_options_new()
	defer C.quorate_options_free(set)
	for _, option := range options {
		name, value, _ := strings.Cut(option, "=")
		cName, cValue := c.text(name), c.text(value)
		c.check(C.quorate_options_set(set, cName, cValue, &c.failure))
	}
	output := cgo.NewHandle(t.Output())
	t.Cleanup(output.Delete)
	C.on_log(set, C.uintptr_t(output))

	var cluster *C.struct_quorate_test
	c.check(C.quorate_test_start(C.int(count), set, &cluster, &c.failure))
	c.cluster = cluster
	t.Cleanup(func() {
		C.quorate_test_free(cluster)
		c.cluster = nil
		c.closeNodes(All)
	})
	return c
}

// text returns a copy for C that lasts as long as the test.
func (c *Cluster) text(s string) *C.char {
	copied := C.CString(s)
	c.t.Cleanup(func() { C.free(unsafe.Pointer(copied)) })
	return copied
}

func (c *Cluster) check(code C.int) {
	c.t.Helper()
	if code != 0 {
		c.t.Fatal("quoratetest: " + C.GoString(&c.failure.text[0]))
	}
}

func (c *Cluster) closeNodes(number int) {
	for n, node := range c.nodes {
		if n == number || number == All {
			node.Close()
			delete(c.nodes, n)
		}
	}
}

// Node returns a node, which any goroutine may use and close. While it is down, its calls fail with
// [quorate.ErrClosed]. After Restart or Wipe, call Node again.
func (c *Cluster) Node(number int) *quorate.Node {
	c.t.Helper()
	if c.nodes[number] == nil {
		running := C.quorate_test_node(c.cluster, C.int(number))
		if running == nil {
			c.t.Fatal("quoratetest: the cluster has no node", number)
		}
		node, err := fixture.Adopt(unsafe.Pointer(running))
		if err != nil {
			c.t.Fatal(err)
		}
		c.nodes[number] = node.(*quorate.Node)
	}
	return c.nodes[number]
}

func (c *Cluster) found(role string, number C.int) int {
	c.t.Helper()
	if number == 0 {
		c.t.Fatal("quoratetest: no " + role + " reaches a majority: restart or heal more nodes")
	}
	return int(number)
}

// Leader waits for a leader that a majority confirms, and returns its number.
func (c *Cluster) Leader() int {
	c.t.Helper()
	return c.found("leader", C.quorate_test_leader(c.cluster))
}

// Follower waits for a follower that reaches such a leader, and returns its number.
func (c *Cluster) Follower() int {
	c.t.Helper()
	return c.found("follower", C.quorate_test_follower(c.cluster))
}

// Fault applies a fault of [quorate.Node.Fault], such as "lose-response". It ends when the node restarts, and
// never ends this process.
func (c *Cluster) Fault(node int, fault string) {
	c.t.Helper()
	c.check(C.quorate_test_fault(c.cluster, C.int(node), c.text(fault), &c.failure))
}

// Crash stops a node at once, as if its process were killed.
func (c *Cluster) Crash(node int) { c.t.Helper(); c.Fault(node, "crash") }

// PowerCut stops a node at once; its files lose what was not synced.
func (c *Cluster) PowerCut(node int) { c.t.Helper(); c.Fault(node, "power-cut") }

// Cut cuts a node off from all others. Your calls still reach it.
func (c *Cluster) Cut(node int) { c.t.Helper(); c.Fault(node, "cut") }

// Heal ends all faults that were applied to a node. A node that is down needs Restart.
func (c *Cluster) Heal(node int) { c.t.Helper(); c.Fault(node, "heal") }

// Restart starts a node again, after a regular stop if it runs. It does not wait until the node is ready.
func (c *Cluster) Restart(node int) {
	c.t.Helper()
	defer c.closeNodes(node)
	c.check(C.quorate_test_restart(c.cluster, C.int(node), &c.failure))
}

// Wipe crashes a node, deletes its files, starts it again, and waits until it has rejoined under a new id.
// That needs a majority of the other nodes.
func (c *Cluster) Wipe(node int) {
	c.t.Helper()
	defer c.closeNodes(node)
	c.check(C.quorate_test_wipe(c.cluster, C.int(node), &c.failure))
}
