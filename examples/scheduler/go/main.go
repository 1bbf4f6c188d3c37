// A job scheduler: run three instances, and only the leader fires. While no job is due it neither polls nor
// writes.
//
//	scheduler CONFIG
package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"quorate"
)

// A step must not change once it has run, not even its blanks. These equal those of scheduler.c.
var steps = []string{
	"CREATE TABLE jobs (name TEXT PRIMARY KEY, every_ms INTEGER NOT NULL, due INTEGER NOT NULL) STRICT;" +
		"CREATE TABLE runs (job TEXT, due INTEGER, node INTEGER, term INTEGER, PRIMARY KEY (job, due)) STRICT;" +
		"CREATE TRIGGER advance BEFORE INSERT ON runs BEGIN" +
		" UPDATE jobs SET due = due + every_ms WHERE name = new.job AND due = new.due; END;" +
		"CALL job.deploy('due_job', 'SELECT name, due FROM jobs WHERE due <= now_ms() ORDER BY due LIMIT 1');" +
		"CALL job.deploy('due_job.ready', 'SELECT min(due) FROM jobs')",
	"INSERT INTO jobs VALUES ('report', 1000, now_ms())",
}

// Your work goes here. It can repeat, so give name and due to other systems as an idempotency key.
func fire(name string, due int64) {
	fmt.Println("fired", name, due)
}

// fireNext waits for a job that is due, fires it, and records that.
func fireNext(ctx context.Context, db *sql.DB, leader quorate.Status) error {
	var name string
	var due int64
	err := db.QueryRowContext(quorate.WithWait(ctx, time.Minute), "CALL due_job()").Scan(&name, &due)
	if errors.Is(err, sql.ErrNoRows) {
		return nil
	} else if err != nil {
		return err
	}
	fire(name, due)

	// The fence: if this node is deposed meanwhile, the write fails. It is not cancelled, so that a job
	// does not repeat after a planned stop.
	fenced := quorate.WithTerm(context.WithoutCancel(ctx), leader.Term)
	_, err = db.ExecContext(fenced, "INSERT INTO runs VALUES (?, ?, ?, ?) ON CONFLICT DO NOTHING", name, due, leader.ID, leader.Term)
	return err
}

// lead fires jobs until the function that it returns is called. Any failure, also an unknown outcome, leads
// back to due_job: the table says what is still to do.
func lead(db *sql.DB, leader quorate.Status) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var firing sync.WaitGroup
	firing.Go(func() {
		for ctx.Err() == nil {
			if err := fireNext(ctx, db, leader); err != nil && !errors.Is(err, context.Canceled) {
				log.Print(err)
				time.Sleep(100 * time.Millisecond)
			}
		}
	})
	return func() { cancel(); firing.Wait() }
}

func run(config string) error {
	ctx, cancel := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer cancel()
	node, err := quorate.Start(ctx, quorate.Options{Config: config})
	if err != nil {
		return err
	}
	defer node.Close() // transfers leadership
	if err := node.Migrate(ctx, steps...); err != nil {
		return err
	}

	stop := func() {}
	for status := range node.Watch(ctx) {
		stop()
		if status.Leads() {
			stop = lead(node.DB(), status)
		}
	}
	stop()
	return node.Err() // not nil if the node has failed, or was removed
}

func main() {
	log.SetPrefix("scheduler: ")
	if len(os.Args) != 2 {
		log.Fatal("usage: scheduler CONFIG")
	}
	if err := run(os.Args[1]); err != nil {
		log.Fatal(err)
	}
}
