package quorate_test

import (
	"database/sql"
	"syscall"
	"testing"
	"time"
)

const (
	benchRows = 100_000
	insert    = "INSERT INTO t (a, b, c, d) VALUES (?, ?, ?, ?)"
)

func cpuTime() time.Duration {
	var usage syscall.Rusage
	must(0, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// measure also reports the CPU time of the whole process, which includes the node's threads.
func measure(b *testing.B, operation func(i int)) {
	b.ReportAllocs()
	before, i := cpuTime(), 0
	for ; b.Loop(); i++ {
		operation(i)
	}
	b.ReportMetric(float64(cpuTime()-before)/float64(i), "cpu-ns/op")
}

type row struct {
	id, a int64
	b     float64
	c, d  string
}

func (r *row) scan(from interface{ Scan(...any) error }) {
	must(0, from.Scan(&r.id, &r.a, &r.b, &r.c, &r.d))
}

func insertRow(into *sql.Stmt, i int) {
	must(into.Exec(i, float64(i)/2, "a short name", "a text of about forty bytes in each row."))
}

func BenchmarkOneNode(b *testing.B) {
	options := lasting(b)
	delete(options.More, "small")
	db := start(b, options).DB()
	must(db.Exec("CREATE TABLE t (id INTEGER PRIMARY KEY, a INTEGER, b REAL, c TEXT, d TEXT);"+
		numbers+"INSERT INTO t SELECT i, i, i / 2.0, 'name ' || i, printf('%040d', i) FROM n", benchRows))
	var r row

	b.Run("ReadByKey", func(b *testing.B) {
		query := must(db.Prepare("SELECT * FROM t WHERE id = ?"))
		measure(b, func(i int) { r.scan(query.QueryRow(i*7919%benchRows + 1)) })
	})
	b.Run("ScanOf100000Rows", func(b *testing.B) {
		measure(b, func(int) {
			rows := must(db.Query("SELECT * FROM t"))
			for rows.Next() {
				r.scan(rows)
			}
			equal(b, r.id, int64(benchRows))
		})
	})
	b.Run("InsertInTransactionOf1000", func(b *testing.B) {
		tx := must(db.Begin())
		into := must(tx.Prepare(insert))
		measure(b, func(i int) {
			if insertRow(into, i); i%1000 == 999 {
				must(0, tx.Commit())
				tx = must(db.Begin())
				into = must(tx.Prepare(insert))
			}
		})
		must(0, tx.Commit())
	})
	b.Run("CommitOfOneRow", func(b *testing.B) {
		into := must(db.Prepare(insert))
		measure(b, func(i int) { insertRow(into, i) })
	})
}
