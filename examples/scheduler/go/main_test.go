package main

import (
	"fmt"
	"io"
	"os"
	"sync"
	"testing"

	"quorate/quoratetest"
)

func TestTheLeaderIsKilled(t *testing.T) {
	s := start(t)
	s.Crash(s.Leader())
	s.expectEachRunOnce()
}

func TestTheLeaderIsCutOff(t *testing.T) {
	s := start(t)
	s.Cut(s.Leader())
	s.expectEachRunOnce()
	s.Heal(quoratetest.All)
	s.expectEachRunOnce()
}

func TestAResponseIsLost(t *testing.T) {
	s := start(t)
	s.Fault(s.Leader(), "lose-response 2")
	s.expectEachRunOnce()
}

func TestADiskIsLost(t *testing.T) {
	s := start(t)
	leader := s.Leader()
	s.Wipe(leader)
	s.serve(leader)
	s.expectEachRunOnce()
}

func TestAllNodesLosePower(t *testing.T) {
	s := start(t)
	s.PowerCut(quoratetest.All)
	s.Restart(quoratetest.All)
	s.serve(1, 2, 3)
	s.expectEachRunOnce()
}

// A service is a cluster with a scheduler on each node.
type service struct {
	*quoratetest.Cluster
	t       *testing.T
	running sync.WaitGroup
	printed io.Reader
	out     io.Writer
}

func start(t *testing.T) *service {
	t.Parallel()
	printed, out, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	s := &service{Cluster: quoratetest.Start(t, 3), t: t, printed: printed, out: out}
	t.Cleanup(func() { printed.Close(); s.running.Wait(); out.Close() })
	s.serve(1, 2, 3)
	s.readRun()
	return s
}

// serve runs a scheduler on each of these nodes, until the node or the test ends.
func (s *service) serve(nodes ...int) {
	for _, number := range nodes {
		node := s.Node(number)
		s.running.Go(func() { schedule(s.t.Context(), node, "10", s.out) })
	}
}

// query returns the first value of a query.
func (s *service) query(query string, args ...any) (value int64) {
	s.t.Helper()
	if err := s.Node(s.Leader()).DB().QueryRow(query, args...).Scan(&value); err != nil {
		s.t.Fatal(err)
	}
	return value
}

// readRun reads a line of the schedulers' output, and returns its due time.
func (s *service) readRun() (due int64) {
	s.t.Helper()
	var verb, job string
	var term int64
	if _, err := fmt.Fscanln(s.printed, &verb, &job, &due, &term); err != nil {
		s.t.Fatal(err)
	}
	if verb == "undone" && s.query("SELECT count(*) FROM runs WHERE due = ? AND term = ?", due, term) > 0 {
		s.t.Fatal("a recorded run was undone:", due)
	}
	return due
}

// expectEachRunOnce waits until the job has run five more times, and checks all its runs.
func (s *service) expectEachRunOnce() {
	s.t.Helper()
	for until := s.query("SELECT due + 5 * every_ms FROM jobs"); s.readRun() < until; {
	}
	if s.query("SELECT count(*) FROM (SELECT due - lag(due) OVER (ORDER BY due) AS step FROM runs) WHERE step != 10") > 0 {
		s.t.Fatal("a run is missing or recorded twice")
	}
}
