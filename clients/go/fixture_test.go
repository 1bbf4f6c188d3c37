package quorate_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"reflect"
	"syscall"
	"testing"

	"quorate"
	"quorate/quoratetest"
)

// must stops the test binary after an error.
func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func equal(t testing.TB, got, want any) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("got %#v, want %#v", got, want)
	}
}

// is checks that err matches each target; nil stands for success.
func is(t testing.TB, err error, targets ...error) {
	t.Helper()
	for _, target := range targets {
		if !errors.Is(err, target) {
			t.Fatalf("got %#v, want %v", err, target)
		}
	}
}

func errorOf[T any](_ T, err error) error { return err }

type queryer interface {
	QueryRowContext(context.Context, string, ...any) *sql.Row
}

func value(t testing.TB, db queryer, query string, args ...any) (value any) {
	t.Helper()
	is(t, db.QueryRowContext(t.Context(), query, args...).Scan(&value), nil)
	return value
}

func start(t testing.TB, options quorate.Options) *quorate.Node {
	t.Helper()
	if options.Log == nil {
		options.Log = func(string) {}
	}
	node := must(quorate.Start(t.Context(), options))
	t.Cleanup(func() { node.Close() })
	return node
}

func temporary() quorate.Options {
	return quorate.Options{More: map[string]string{
		"temporary": "true", "http": "", "request-timeout": "1m", "transaction-turn": "1m", "transaction-timeout": "1m",
	}}
}

// open makes the test parallel, and returns the database of a temporary node with the given schema.
func open(t *testing.T, schema string) *sql.DB {
	t.Parallel()
	db := start(t, temporary()).DB()
	must(db.Exec(schema))
	return db
}

// reserve returns an address that no other test gets. The socket does not listen, so a node can bind it too.
func reserve(t testing.TB) string {
	fd := must(syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0))
	t.Cleanup(func() { syscall.Close(fd) })
	is(t, syscall.Bind(fd, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}), nil)
	is(t, syscall.SetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1), nil)
	return fmt.Sprint("127.0.0.1:", must(syscall.Getsockname(fd)).(*syscall.SockaddrInet4).Port)
}

// lasting returns the options of a sole member that keeps its directory.
func lasting(t testing.TB) quorate.Options {
	return quorate.Options{Dir: t.TempDir(), ID: 1, Members: []string{"1=" + reserve(t)}, More: map[string]string{
		"secret": "a secret of the tests", "http": "", "small": "true", "request-timeout": "1m",
	}}
}

// cluster makes the test parallel, and starts three nodes with the table t.
func cluster(t *testing.T) *quoratetest.Cluster {
	t.Parallel()
	c := quoratetest.Start(t, 3, "request-timeout=1m", "election-timeout=1500ms")
	is(t, c.Node(1).Migrate(t.Context(), "CREATE TABLE t (x)"), nil)
	return c
}

// await returns the first status of the node that meets the condition.
func await(t testing.TB, node *quorate.Node, condition func(quorate.Status) bool) quorate.Status {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	for status := range node.Watch(ctx) {
		if condition(status) {
			return status
		}
	}
	t.Fatal("the node has stopped:", node.Err())
	return quorate.Status{}
}

func isReady(s quorate.Status) bool { return s.Ready }
