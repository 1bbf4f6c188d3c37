// A job scheduler: run three instances, and only the leader fires. While no job is due it neither polls nor
// writes.
//
//	scheduler CONFIG [EVERY_MS]
package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"quorate"
)

// A step must not change once it has run, not even its blanks. This one equals that of scheduler.c.
const schema = "CREATE TABLE jobs (name TEXT PRIMARY KEY, every_ms INTEGER NOT NULL, due INTEGER NOT NULL) STRICT;" +
	"CREATE TABLE runs (job TEXT, due INTEGER, term INTEGER) STRICT;" +
	"CREATE TRIGGER advance AFTER INSERT ON runs BEGIN" +
	" UPDATE jobs SET due = due + every_ms WHERE name = new.job; END;" +
	"CALL job.deploy('due_job', 'SELECT name, due FROM jobs WHERE due <= now_ms() ORDER BY due LIMIT 1');" +
	"CALL job.deploy('due_job.ready', 'SELECT min(due) FROM jobs')"

const pause = 100 * time.Millisecond // after a failure, so that a loop does not spin

// Your work goes here. "fired" can repeat, so give name and due to other systems as an idempotency key.
// "undone" means that this run will never be recorded: discard its results.
func work(out io.Writer, verb, name string, due int64, term uint64) {
	fmt.Fprintln(out, verb, name, due, term)
}

// fireNext waits for a job that is due, fires it, and records that.
func fireNext(ctx context.Context, db *sql.DB, term uint64, out io.Writer) error {
	conn, err := db.Conn(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	var name string
	var due int64
	err = conn.QueryRowContext(quorate.WithWait(ctx, time.Minute), "CALL due_job()").Scan(&name, &due)
	if err != nil {
		return err
	}
	work(out, "fired", name, due, term)

	// The write is not cancelled, so that a job does not repeat after a planned stop.
	write := context.WithoutCancel(ctx)
	write = quorate.WithTerm(write, term) // The fence: if this node was deposed meanwhile, the write fails.
	for {
		// A retry on the same connection does not record the run again.
		_, err = conn.ExecContext(write, "INSERT INTO runs VALUES (?, ?, ?)", name, due, term)
		// Only the fence proves that the run is not recorded. After any other error, the write is retried.
		if errors.Is(err, quorate.ErrDeposed) {
			work(out, "undone", name, due, term)
			return err
		} else if err == nil || errors.Is(err, quorate.ErrClosed) || errors.Is(err, sql.ErrConnDone) {
			return err
		}
		time.Sleep(pause)
	}
}

// lead fires jobs until the function that it returns is called. A write that is still pending then continues.
func lead(firing *sync.WaitGroup, db *sql.DB, term uint64, out io.Writer) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	firing.Go(func() {
		for ctx.Err() == nil {
			if err := fireNext(ctx, db, term, out); err != nil && ctx.Err() == nil {
				time.Sleep(pause)
			}
		}
	})
	return cancel
}

// schedule fires jobs until ctx ends, or the node does, which is an error. Then it closes the node.
func schedule(ctx context.Context, node *quorate.Node, everyMs string, out io.Writer) error {
	var firing sync.WaitGroup
	defer firing.Wait()
	defer node.Close() // transfers leadership, and ends the pending calls
	if err := node.Migrate(ctx, schema, "INSERT INTO jobs VALUES ('report', "+everyMs+", now_ms())"); err != nil {
		return err
	}

	var term uint64 // the term in which this node leads; 0 if it does not
	stop := func() {}
	for status := range node.Watch(ctx) {
		if status.Leads() && status.Term == term {
			continue
		}
		stop()
		if term = 0; status.Leads() {
			term, stop = status.Term, lead(&firing, node.DB(), status.Term, out)
		}
	}
	stop()
	return node.Err() // not nil if the node has failed, or was removed
}

func main() {
	log.SetPrefix("scheduler: ")
	if len(os.Args) < 2 {
		log.Fatal("usage: scheduler CONFIG [EVERY_MS]")
	}
	ctx, cancel := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer cancel()
	node, err := quorate.Start(ctx, quorate.Options{Config: os.Args[1]})
	if err == nil {
		err = schedule(ctx, node, append(os.Args, "1000")[2], os.Stdout)
	}
	if err != nil {
		log.Fatal(err)
	}
}
