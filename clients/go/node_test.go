package quorate_test

import (
	"bytes"
	"context"
	"database/sql"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"quorate"
)

func TestStartRefusesBadOptions(t *testing.T) {
	t.Parallel()
	for _, options := range []quorate.Options{
		{},
		{More: map[string]string{"no-such-option": "1"}},
		{Dir: "a\x00b"},
		{Dir: t.TempDir(), More: map[string]string{"dir": t.TempDir()}},
	} {
		is(t, errorOf(quorate.Start(t.Context(), options)), quorate.ErrInvalid)
	}
}

func TestFieldsOverrideTheFileOfOptionsAndTheLogGoesToItsFunction(t *testing.T) {
	t.Parallel()
	options := lasting(t)
	options.Config = filepath.Join(t.TempDir(), "node.conf")
	is(t, os.WriteFile(options.Config, []byte("id = 7\n"), 0o600), nil)
	var lines atomic.Int32
	options.Log = func(string) { lines.Add(1) }

	node := start(t, options)

	status := await(t, node, quorate.Status.Leads)
	equal(t, status.Members, []quorate.Member{{ID: 1, Address: options.Members[0][2:], Votes: true}})
	is(t, errorOf(quorate.Start(t.Context(), options)), quorate.ErrConflict)
	node.Close()
	equal(t, lines.Load() > 0, true)
}

func TestAContextEndsAJoinThatNobodyAccepts(t *testing.T) {
	t.Parallel()
	options := lasting(t)
	options.ID, options.Members, options.Listen, options.Join = 0, nil, reserve(t), []string{reserve(t)}
	options.Log = func(string) {}
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()

	is(t, errorOf(quorate.Start(ctx, options)), context.DeadlineExceeded)
}

func TestMigrateRunsEachStepOnce(t *testing.T) {
	t.Parallel()
	node, ctx := start(t, temporary()), t.Context()
	steps := []string{"CREATE TABLE t (x)", "INSERT INTO t VALUES (1)"}

	is(t, node.Migrate(ctx), nil)
	is(t, node.Migrate(ctx, steps...), nil)
	is(t, node.Migrate(ctx, steps...), nil)

	equal(t, value(t, node.DB(), "SELECT count(*) FROM t"), int64(1))
	is(t, node.Migrate(ctx, steps[0]), quorate.ErrNewerSchema)
	is(t, node.Migrate(ctx, steps[0], "SELECT 1"), quorate.ErrStepEdited)
}

func TestRequestRunsARouteWithoutAPort(t *testing.T) {
	t.Parallel()
	node, ctx := start(t, temporary()), t.Context()
	await(t, node, isReady)

	put := must(node.Request(ctx, "PUT", "/v1/kv/app/key", nil, []byte("a\x00b")))
	got := must(node.Request(ctx, "GET", "/v1/kv/app/key", nil, nil))
	unchanged := must(node.Request(ctx, "GET", "/v1/kv/app/key", map[string][]string{"If-None-Match": {got.Header.Get("ETag")}}, nil))

	equal(t, []any{put.Status / 100, got.Body, unchanged.Status}, []any{2, []byte("a\x00b"), 304})
	equal(t, bytes.Contains(must(node.Request(ctx, "GET", "/metrics", nil, nil)).Body, []byte("quorate_")), true)
}

func TestCloseEndsPendingCallsAndLaterOnesFail(t *testing.T) {
	t.Parallel()
	node, ctx := start(t, temporary()), t.Context()
	db := node.DB()
	must(db.Exec("CREATE TABLE t (x)"))
	conn, rows := must(db.Conn(ctx)), must(db.Query(numbers+"SELECT i FROM n", 1000))
	watch := node.Watch(ctx)
	var running, ended sync.WaitGroup
	for _, call := range []func() error{
		func() error { return errorOf(db.Exec("INSERT INTO t VALUES (1)")) },
		func() error { return db.QueryRow("SELECT count(*) FROM t").Scan(new(int)) },
		func() error { return errorOf(node.Request(ctx, "GET", "/status", nil, nil)) },
	} {
		running.Add(1)
		ended.Go(func() {
			must(0, call())
			for running.Done(); call() == nil; {
			}
		})
	}
	running.Wait()
	is(t, node.Err(), nil)

	ended.Go(func() { node.Close() })
	is(t, node.Close(), nil)

	ended.Wait()
	<-node.Done()
	for range watch {
	}
	for range node.Watch(ctx) {
		t.Fatal("a closed node has a status")
	}
	for rows.Next() {
	}
	is(t, node.Err(), quorate.ErrClosed)
	is(t, errorOf(conn.ExecContext(ctx, "INSERT INTO t VALUES (2)")), quorate.ErrClosed)
	is(t, conn.Close(), nil)
	is(t, node.Migrate(ctx, "SELECT 1"), quorate.ErrClosed)
	is(t, node.Handover(ctx), quorate.ErrClosed)
	equal(t, db.Ping() != nil, true)
}

func TestWatchEndsWithItsContext(t *testing.T) {
	t.Parallel()
	node := start(t, temporary())
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	for range node.Watch(ctx) {
		cancel()
	}
	is(t, node.Err(), nil)
}

func TestADeposedLeaderCommitsNothingInItsTerm(t *testing.T) {
	c := cluster(t)
	old := c.Node(c.Leader())
	status := await(t, old, isReady)
	fenced := quorate.WithTerm(t.Context(), status.Term)
	db := old.DB()
	must(db.ExecContext(fenced, "INSERT INTO t VALUES ('led')"))
	tx := must(db.BeginTx(fenced, nil))
	is(t, errorOf(tx.ExecContext(quorate.WithTerm(fenced, status.Term+1), "DELETE FROM t")), quorate.ErrInvalid)
	must(tx.Exec("INSERT INTO t VALUES ('too')"))
	is(t, tx.Commit(), nil)

	is(t, old.Handover(t.Context()), nil)
	await(t, old, func(s quorate.Status) bool { return s.Ready && !s.Leads() })

	is(t, errorOf(db.ExecContext(fenced, "INSERT INTO t VALUES ('deposed')")), quorate.ErrConflict, quorate.ErrDeposed)
	tx, err := db.BeginTx(fenced, nil)
	if err == nil {
		_, err = tx.Exec("INSERT INTO t VALUES ('deposed')")
		err = errors.Join(err, tx.Commit())
	}
	is(t, err, quorate.ErrDeposed)
	must(db.Exec("INSERT INTO t VALUES ('unfenced')"))
	equal(t, value(t, db, "SELECT group_concat(x) FROM t"), "led,too,unfenced")
}

func TestATransactionThatLosesItsLeaderMayBeRetried(t *testing.T) {
	c := cluster(t)
	leader := c.Leader()
	tx := must(c.Node(leader%3 + 1).DB().Begin())
	must(tx.Exec("INSERT INTO t VALUES (1)"))

	c.Node(leader).Close()

	e, _ := errors.AsType[*quorate.Error](tx.Commit())
	is(t, e, quorate.ErrRolledBack)
	equal(t, e.MayRetry(), true)
}

func TestAnUnknownWriteIsNotRepeatedAndDoesNotHideAnEqualOne(t *testing.T) {
	c := cluster(t)
	leader := c.Leader()
	db := c.Node(leader).DB()
	reader := must(db.Conn(t.Context()))
	db.SetMaxOpenConns(2)
	c.Node(leader%3 + 1).Close()
	c.Node((leader+1)%3 + 1).Close()
	ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
	defer cancel()

	is(t, errorOf(db.ExecContext(ctx, "INSERT INTO t VALUES (1)")), quorate.ErrUnknown, context.DeadlineExceeded)
	is(t, reader.QueryRowContext(quorate.WithLevel(t.Context(), quorate.None), "SELECT x FROM t").Scan(new(int)), sql.ErrNoRows)

	c.Restart(leader%3 + 1) // Only the node with the write can win the election.
	must(db.Exec("INSERT INTO t VALUES (1)"))
	equal(t, value(t, db, "SELECT count(*) FROM t"), int64(2))
}

func TestARemovedNodeEnds(t *testing.T) {
	c := cluster(t)
	watch := c.Node(3).Watch(t.Context())

	response := must(c.Node(1).Request(t.Context(), "DELETE", "/v1/cluster/members/3", nil, nil))
	if response.Status/100 != 2 {
		t.Fatalf("%d %s", response.Status, response.Body)
	}

	for range watch {
	}
	is(t, c.Node(3).Err(), quorate.ErrClosed, quorate.ErrRemoved)
	is(t, errorOf(c.Node(3).DB().Exec("INSERT INTO t VALUES (1)")), quorate.ErrClosed)
}

func TestALostWriteHasAnUnknownOutcome(t *testing.T) {
	t.Parallel()
	options := temporary()
	options.More["test-faults"] = "true"
	node := start(t, options)
	db := node.DB()
	must(db.Exec("CREATE TABLE t (x)"))

	for commits, fault := range []string{"lose-request 2", "lose-response 2"} {
		is(t, node.Fault(fault), nil)

		is(t, errorOf(db.Exec("INSERT INTO t VALUES (1)")), quorate.ErrUnknown)
		tx := must(db.Begin())
		must(tx.Exec("INSERT INTO t VALUES (2)"))
		is(t, tx.Commit(), quorate.ErrUnknown)

		equal(t, value(t, db, "SELECT count(*) FROM t"), int64(2*commits))
	}
	is(t, node.Fault("lose"), quorate.ErrInvalid)
}
