package quorate_test

import (
	"bytes"
	"context"
	"database/sql"
	"errors"
	"math"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"quorate"
)

const (
	numbers = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT ?) "
	endless = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT count(*) FROM n"
)

func TestEachValueComesBackAsItWasWritten(t *testing.T) {
	db := open(t, "CREATE TABLE t (x)")
	large := bytes.Repeat([]byte{0, 255, 7}, 400_000)
	for _, c := range []struct {
		written, read any
		sqlType       string
	}{
		{nil, nil, "null"},
		{math.MinInt64, int64(math.MinInt64), "integer"},
		{true, int64(1), "integer"},
		{-0.1, -0.1, "real"},
		{"", "", "text"},
		{"a\x00é", "a\x00é", "text"},
		{[]byte(nil), nil, "null"},
		{[]byte{}, []byte{}, "blob"},
		{large, large, "blob"},
		{sql.NullString{}, nil, "null"},
	} {
		id := must(must(db.Exec("INSERT INTO t VALUES (?)", c.written)).LastInsertId())

		equal(t, value(t, db, "SELECT x FROM t WHERE rowid = ?", id), c.read)
		equal(t, value(t, db, "SELECT typeof(x) FROM t WHERE rowid = ?", id), c.sqlType)
	}
}

func TestDeclaredTypesGiveTimesAndBooleans(t *testing.T) {
	db := open(t, "CREATE TABLE t (at DATETIME, flag BOOLEAN)")
	noon := time.Date(2027, 1, 2, 12, 0, 0, 0, time.UTC)
	for written, read := range map[any]any{
		noon.Add(123).In(time.FixedZone("", 7200)): noon.Add(123),
		"2027-01-02 12:00:00":                      noon,
		"2027-01-02T13:00:00.5+01:00":              noon.Add(time.Second / 2),
		"2027-01-02T12:00Z":                        noon,
		"2027-01-02":                               noon.Add(-12 * time.Hour),
		noon.Unix():                                noon,
		noon.UnixMilli():                           noon,
		"Tomorrow":                                 "Tomorrow",
	} {
		must(db.Exec("REPLACE INTO t (rowid, at) VALUES (1, ?)", written))
		got := value(t, db, "SELECT at FROM t")
		if at, ok := got.(time.Time); ok {
			got = at.UTC()
		}
		equal(t, got, read)
	}

	must(db.Exec("UPDATE t SET at = ?, flag = ?", noon.In(time.FixedZone("", 7200)), true))
	equal(t, value(t, db, "SELECT at || '' FROM t"), "2027-01-02 12:00:00+00:00")
	equal(t, value(t, db, "SELECT unixepoch(at) FROM t"), noon.Unix())
	equal(t, value(t, db, "SELECT flag FROM t"), true)
}

func TestColumnsHaveNamesAndTypesWithoutARow(t *testing.T) {
	db := open(t, "CREATE TABLE t (a bigint, b varchar(9), c BLOB, d DOUBLE, e TIMESTAMP)")
	rows := must(db.Query("SELECT *, 1 AS f FROM t"))
	defer rows.Close()

	var got []string
	for _, c := range must(rows.ColumnTypes()) {
		got = append(got, c.Name()+" "+c.DatabaseTypeName()+" "+c.ScanType().String())
	}

	equal(t, got, []string{"a BIGINT sql.NullInt64", "b VARCHAR sql.NullString", "c BLOB []uint8", "d DOUBLE sql.NullFloat64",
		"e TIMESTAMP sql.NullTime", "f  " + reflect.TypeFor[any]().String()})
}

func TestAPreparedStatementFollowsAChangeOfTheSchema(t *testing.T) {
	db := open(t, "CREATE TABLE t (a); INSERT INTO t VALUES (1)")
	query := must(db.Prepare("SELECT * FROM t"))
	var a, b int
	is(t, query.QueryRow().Scan(&a), nil)

	must(db.Exec("ALTER TABLE t ADD b DEFAULT 2"))

	is(t, query.QueryRow().Scan(&a, &b), nil)
	equal(t, b, 2)
}

func TestParametersTakeArgumentsByNameNumberOrPosition(t *testing.T) {
	db := open(t, "")
	equal(t, value(t, db, "SELECT :a || @b || $c || :a", sql.Named("c", "z"), sql.Named("a", "x"), sql.Named("b", "y")), "xyzx")
	equal(t, value(t, db, "SELECT $2 || $1 || $2", "x", "y"), "yxy")
	equal(t, value(t, db, "SELECT ?2 || ?1 || ?", "x", "y", "z"), "yxz")
	equal(t, value(t, db, "SELECT :a || ? || :b", "x", sql.Named("a", "y"), "z"), "yxz")
}

func TestBadInputChangesNothing(t *testing.T) {
	db := open(t, "CREATE TABLE t (x); INSERT INTO t VALUES (1)")

	is(t, errorOf(db.Exec("UPDATE t SET x = ?")), quorate.ErrInvalid)
	is(t, errorOf(db.Exec("UPDATE t SET x = ?; -- one", 2, 3)), quorate.ErrInvalid)
	is(t, errorOf(db.Exec("UPDATE t SET x = :x", sql.Named("y", 2))), quorate.ErrInvalid)
	is(t, errorOf(db.Exec("DELETE FROM t\x00 WHERE x = 2")), quorate.ErrInvalid)
	is(t, errorOf(db.Query("DELETE FROM t; SELECT 1")), quorate.ErrInvalid)
	is(t, errorOf(db.Prepare("DELETE FROM t; SELECT 1")), quorate.ErrInvalid)
	is(t, errorOf(db.Query("")), quorate.ErrInvalid)
	is(t, errorOf(db.Exec("UPDATE t SET x = ?", make([]byte, 64<<20))), quorate.ErrTooBig)
	is(t, errorOf(db.ExecContext(quorate.WithTerm(t.Context(), 0), "DELETE FROM t")), quorate.ErrInvalid)
	is(t, errorOf(db.QueryContext(quorate.WithLevel(t.Context(), 9), "SELECT 1")), quorate.ErrInvalid)
	is(t, errorOf(db.BeginTx(t.Context(), &sql.TxOptions{Isolation: 99})), quorate.ErrInvalid)

	equal(t, value(t, db, "SELECT x FROM t"), int64(1))
}

func TestExecRunsSeveralStatementsUpToTheFirstFailure(t *testing.T) {
	db := open(t, "")
	result := must(db.Exec("CREATE TABLE t (x UNIQUE); INSERT INTO t VALUES (?);; /* ; */ INSERT INTO t VALUES (?), (?); -- end", 1, 2, 3))
	equal(t, must(result.RowsAffected()), int64(2))
	equal(t, must(result.LastInsertId()), int64(3))

	is(t, errorOf(db.Exec("INSERT INTO t VALUES (4); INSERT INTO t VALUES (1); INSERT INTO t VALUES (5)")), quorate.ErrUnique)

	equal(t, value(t, db, "SELECT group_concat(x) FROM t"), "1,2,3,4")
}

func TestErrorsHaveACodeAReasonAndTheCodeOfSQLite(t *testing.T) {
	db := open(t, "CREATE TABLE t (x UNIQUE); INSERT INTO t VALUES (1)")

	e, _ := errors.AsType[*quorate.Error](errorOf(db.Exec("INSERT INTO t VALUES (1)")))

	equal(t, []any{e.Code, e.Reason, e.SQLiteCode, e.MayRetry()}, []any{quorate.ErrSQL, quorate.ErrUnique, 2067, false})
	equal(t, errors.Is(e, quorate.ErrUnknown), false)
	is(t, errorOf(db.Query("SELECT * FROM missing")), quorate.ErrSQL, quorate.ErrNoSuchTable)
	is(t, errorOf(db.Exec("SELEKT")), quorate.ErrSyntax)
	is(t, errorOf(db.Exec("SELECT assert(0, 'conflict', 'no')")), quorate.ErrConflict)
}

func TestAResultOfAnySizeHasEachRowOnce(t *testing.T) {
	db := open(t, "")
	query := must(db.Prepare(numbers + "SELECT i, printf('%.*c', i % 300, 'x') FROM n"))
	for _, count := range []int{0, 1, 2, 3, 10, 11, 5000} {
		rows, want := must(query.Query(count)), 0
		for rows.Next() {
			var i int
			var text string
			is(t, rows.Scan(&i, &text), nil)
			want++
			equal(t, []any{i, text}, []any{want, strings.Repeat("x", max(want%300, 1))})
		}
		is(t, rows.Err(), nil)
		equal(t, want, count)
		is(t, query.QueryRow(9).Scan(new(int), new(string)), nil) // leaves rows unread
	}
}

func TestAnErrorInALateRowIsReported(t *testing.T) {
	db := open(t, "")
	rows, err := db.Query(numbers+"SELECT iif(i < 900, i, abs(-9223372036854775808)) FROM n", 1000)
	if err == nil {
		for rows.Next() {
		}
		err = rows.Err()
	}
	is(t, err, quorate.ErrSQL)
}

func TestALoopOverRowsMayRunItsOwnStatementAndCloseIt(t *testing.T) {
	tx := must(open(t, "").Begin())
	query := must(tx.Prepare(numbers + "SELECT i FROM n"))
	rows, sum := must(query.Query(100)), 0
	is(t, query.QueryRow(1).Scan(new(int)), nil)
	must(query.Exec(1))
	is(t, query.Close(), nil)

	for rows.Next() {
		var i int
		is(t, rows.Scan(&i), nil)
		sum += i
	}

	equal(t, sum, 5050)
	is(t, tx.Commit(), nil)
}

func TestATransactionCommitsOrRollsBack(t *testing.T) {
	db := open(t, "CREATE TABLE t (x)")
	tx := must(db.BeginTx(t.Context(), &sql.TxOptions{Isolation: sql.LevelSerializable}))
	equal(t, value(t, tx, "INSERT INTO t VALUES (1) RETURNING x"), int64(1))
	equal(t, value(t, db, "SELECT count(*) FROM t"), int64(0))
	is(t, tx.Commit(), nil)

	tx = must(db.Begin())
	must(tx.Exec("INSERT INTO t VALUES (2)"))
	is(t, tx.Rollback(), nil)

	tx = must(db.BeginTx(t.Context(), &sql.TxOptions{ReadOnly: true}))
	is(t, errorOf(tx.Exec("INSERT INTO t VALUES (3)")), quorate.ErrSQL)
	is(t, tx.Commit(), nil)

	equal(t, value(t, db, "SELECT group_concat(x) FROM t"), "1")
}

func TestNoStatementCommitsAloneAfterSQLHasRolledItsTransactionBack(t *testing.T) {
	db := open(t, "CREATE TABLE t (x NOT NULL)")
	tx := must(db.Begin())
	is(t, errorOf(tx.Exec("INSERT OR ROLLBACK INTO t VALUES (NULL)")), quorate.ErrNotNull)

	is(t, errorOf(tx.Exec("INSERT INTO t VALUES (1)")), quorate.ErrInvalid)
	is(t, tx.Commit(), quorate.ErrInvalid)

	equal(t, value(t, db, "SELECT count(*) FROM t"), int64(0))
}

func TestAFailedCommitEndsTheTransaction(t *testing.T) {
	db := open(t, "CREATE TABLE p (id PRIMARY KEY); CREATE TABLE c (p REFERENCES p DEFERRABLE INITIALLY DEFERRED)")
	conn := must(db.Conn(t.Context()))
	must(conn.ExecContext(t.Context(), "PRAGMA foreign_keys = ON"))
	tx := must(conn.BeginTx(t.Context(), nil))
	must(tx.Exec("INSERT INTO c VALUES (1)"))

	is(t, tx.Commit(), quorate.ErrForeignKey)

	equal(t, value(t, conn, "SELECT count(*) FROM c"), int64(0))
}

func TestAnOpenTransactionDoesNotReturnToThePool(t *testing.T) {
	db := open(t, "CREATE TABLE t (x NOT NULL)")
	db.SetMaxOpenConns(1)

	is(t, errorOf(db.Exec("BEGIN; INSERT INTO t VALUES (1); INSERT INTO t VALUES (NULL); COMMIT")), quorate.ErrNotNull)

	equal(t, value(t, db, "SELECT count(*) FROM t"), int64(0))
}

func TestAConflictMayBeRetried(t *testing.T) {
	db := open(t, "CREATE TABLE t (x); INSERT INTO t VALUES (1)")
	conn := must(db.Conn(t.Context()))
	must(conn.ExecContext(t.Context(), "PRAGMA transactions = concurrent"))
	tx := must(conn.BeginTx(t.Context(), nil))
	must(tx.Exec("UPDATE t SET x = ?", value(t, tx, "SELECT x + 1 FROM t")))
	must(db.Exec("UPDATE t SET x = 7"))

	e, _ := errors.AsType[*quorate.Error](tx.Commit())

	is(t, e, quorate.ErrRolledBack)
	equal(t, e.MayRetry(), true)
}

func TestGoroutinesShareTheDatabase(t *testing.T) {
	db := open(t, "CREATE TABLE t (x); INSERT INTO t VALUES (0)")
	var all sync.WaitGroup
	for range 20 {
		all.Go(func() {
			must(db.ExecContext(t.Context(), "UPDATE t SET x = x + 1"))
			tx := must(db.BeginTx(t.Context(), nil))
			must(tx.Exec("UPDATE t SET x = ?", value(t, tx, "SELECT x + 1 FROM t")))
			must(0, tx.Commit())
		})
	}
	all.Wait()
	equal(t, value(t, db, "SELECT x FROM t"), int64(40))
}

func TestAContextEndsAReadAndLeavesTheConnectionUsable(t *testing.T) {
	conn := must(open(t, "").Conn(t.Context()))
	limited, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	is(t, conn.QueryRowContext(limited, endless).Scan(new(int)), context.DeadlineExceeded, quorate.ErrTimeout)

	cancelled, cancel := context.WithCancel(t.Context())
	time.AfterFunc(50*time.Millisecond, cancel)
	is(t, errorOf(conn.ExecContext(cancelled, endless)), context.Canceled)

	equal(t, value(t, conn, "SELECT 1"), int64(1))
}

func TestAContextEndsTheWaitForTheWriteLock(t *testing.T) {
	db := open(t, "CREATE TABLE t (x)")
	holder := must(db.Begin())
	must(holder.Exec("INSERT INTO t VALUES (1)"))
	conn := must(db.Conn(t.Context()))
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()

	is(t, errorOf(conn.BeginTx(ctx, nil)), context.DeadlineExceeded)

	is(t, holder.Commit(), nil)
	equal(t, value(t, conn, "SELECT x FROM t"), int64(1))
}

func TestACallWaitsForAMessageOrTheEndOfItsContext(t *testing.T) {
	db := open(t, "CALL queue.put('mail', 'hello', delay => '300ms')")

	rows := must(db.QueryContext(quorate.WithWait(t.Context(), time.Minute), "CALL queue.take(?)", "mail"))
	defer rows.Close()

	equal(t, rows.Next(), true)
	ctx, cancel := context.WithTimeout(quorate.WithWait(t.Context(), time.Hour), 100*time.Millisecond)
	defer cancel()
	is(t, errorOf(db.QueryContext(ctx, "CALL queue.take('empty')")), context.DeadlineExceeded)
}
