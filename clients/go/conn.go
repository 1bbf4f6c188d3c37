package quorate

// #include "batch.h"
import "C"

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"strings"
	"unsafe"
)

// No function of the driver returns driver.ErrBadConn, because database/sql would then repeat the statement
// on another connection. The library retries by itself, and applies a write only once.

// A connector opens the connections of Node.DB.
type connector struct{ node *Node }

func (c connector) Driver() driver.Driver { return c }

func (c connector) Open(string) (driver.Conn, error) { return c.Connect(context.Background()) }

func (c connector) Connect(context.Context) (driver.Conn, error) {
	if err := c.node.enter(); err != nil {
		return nil, err
	}
	defer c.node.leave()
	db, err := openConnection(c.node.node)
	if err != nil {
		return nil, err
	}
	return &conn{db: db, cancel: newCancelFlag(), level: Linearizable}, nil
}

func openConnection(node *C.struct_quorate) (db *C.struct_quorate_db, err error) {
	if C.quorate_db_open(node, &db) != C.QUORATE_DB_OK {
		return nil, newError(ErrNoMemory, "out of memory for a connection")
	}
	return db, nil
}

// A conn is a connection of the library. database/sql lets one goroutine at a time use it.
type conn struct {
	db      *C.struct_quorate_db
	cancel  *cancelFlag
	options C.struct_quorate_call_options // the options and the level that the library has for db
	level   Level
	encoded []byte // a buffer for the arguments of a statement

	tx            *tx  // the transaction of BeginTx, or nil
	inTransaction bool // the library's state after the last statement
	hadUnknown    bool // a statement had an unknown outcome
}

// IsValid keeps a connection out of the pool if its next user would notice the previous one. After an unknown
// outcome, the library would take an equal write for a retry, and skip it.
func (c *conn) IsValid() bool { return !c.inTransaction && !c.hadUnknown }

func (c *conn) Close() error {
	C.quorate_db_options(c.db, nil) // The rollback must not depend on the last statement's context.
	C.quorate_db_close(c.db)
	c.cancel.free()
	return nil
}

// call runs f, which calls the library, with the deadline, cancellation and settings of ctx.
func (c *conn) call(ctx context.Context, f func()) error {
	s := settingsOf(ctx)
	if c.tx != nil {
		if s.fenced && s.term != c.tx.term {
			return newError(ErrInvalid, "the statement demands another term than its transaction: pass the context of WithTerm to BeginTx")
		}
		s.term = c.tx.term
	}
	options, err := optionsOf(ctx, s, c.cancel)
	if err != nil {
		return err
	}
	if options != c.options {
		changed := options
		if C.quorate_db_options(c.db, &changed) != C.QUORATE_DB_OK {
			return c.lastError(ctx)
		}
		c.options = options
	}
	if s.level != c.level {
		if C.quorate_db_level(c.db, C.enum_quorate_level(s.level)) != C.QUORATE_DB_OK {
			return c.lastError(ctx)
		}
		c.level = s.level
	}
	c.cancel.during(ctx, f)
	return nil
}

func (c *conn) lastError(ctx context.Context) error {
	e := errorOf(C.quorate_db_error(c.db))
	e.SQLiteCode = int(C.quorate_extended_errcode(c.db))
	c.hadUnknown = c.hadUnknown || e.Code == ErrUnknown
	return withCause(ctx, e)
}

// skipBlanks removes white space, semicolons and comments from the start of text.
func skipBlanks(text string) string {
	for {
		text = strings.TrimLeft(text, " \t\n\v\f\r;")
		switch {
		case strings.HasPrefix(text, "--"):
			_, text, _ = strings.Cut(text, "\n")
		case strings.HasPrefix(text, "/*"):
			_, text, _ = strings.Cut(text[2:], "*/")
		default:
			return text
		}
	}
}

func checkText(what, text string) error {
	if strings.IndexByte(text, 0) >= 0 {
		return newError(ErrInvalid, what+" contains a NUL")
	}
	return nil
}

// prepareFirst prepares the first statement of text, and returns the further ones; "" if there are none.
func (c *conn) prepareFirst(ctx context.Context, text string) (*stmt, string, error) {
	if len(text) > 1<<30 {
		return nil, "", newError(ErrTooBig, "the SQL is larger than 1 GiB")
	}
	var prepared C.struct_batch_prepared
	err := c.call(ctx, func() {
		prepared = C.batch_prepare(c.db, (*C.char)(unsafe.Pointer(unsafe.StringData(text))), C.int(len(text)))
	})
	if err != nil {
		return nil, "", err
	}
	if prepared.code != C.QUORATE_DB_OK {
		return nil, "", c.lastError(ctx)
	}
	if prepared.stmt == nil {
		return nil, "", newError(ErrInvalid, "the SQL has no statement")
	}
	return newStmt(c, prepared.stmt, text[:prepared.len]), skipBlanks(text[prepared.len:]), nil
}

func (c *conn) prepare(ctx context.Context, text string) (*stmt, error) {
	if err := checkText("the SQL", text); err != nil {
		return nil, err
	}
	s, rest, err := c.prepareFirst(ctx, text)
	if rest != "" {
		s.Close()
		return nil, newError(ErrInvalid, "the SQL has several statements: only Exec runs more than one")
	}
	return s, err
}

func (c *conn) Prepare(text string) (driver.Stmt, error) {
	return c.PrepareContext(context.Background(), text)
}

func (c *conn) PrepareContext(ctx context.Context, text string) (driver.Stmt, error) {
	s, err := c.prepare(ctx, text)
	if err != nil {
		return nil, err
	}
	return s, nil
}

// ExecContext runs the statements of text in order, and stops at the first that fails.
func (c *conn) ExecContext(ctx context.Context, text string, args []driver.NamedValue) (driver.Result, error) {
	if err := checkText("the SQL", text); err != nil {
		return nil, err
	}
	left := argumentsOf(args)
	var last result
	for text = skipBlanks(text); text != ""; {
		s, rest, err := c.prepareFirst(ctx, text)
		if err != nil {
			return nil, err
		}
		last, err = s.exec(ctx, &left, rest == "")
		s.Close()
		if err != nil {
			return nil, err
		}
		text = rest
	}
	return last, nil
}

func (c *conn) QueryContext(ctx context.Context, text string, args []driver.NamedValue) (driver.Rows, error) {
	s, err := c.prepare(ctx, text)
	if err != nil {
		return nil, err
	}
	defer s.Close()
	return s.QueryContext(ctx, args)
}

func (c *conn) Ping(ctx context.Context) error {
	_, err := c.ExecContext(ctx, "SELECT 1 FROM sqlite_schema LIMIT 0", nil)
	return err
}

// A tx is a transaction of BeginTx.
type tx struct {
	conn *conn
	ctx  context.Context
	term uint64
}

func (c *conn) Begin() (driver.Tx, error) { return c.BeginTx(context.Background(), driver.TxOptions{}) }

// BeginTx accepts each of the standard isolation levels, because a transaction meets the strictest.
func (c *conn) BeginTx(ctx context.Context, options driver.TxOptions) (driver.Tx, error) {
	if level := sql.IsolationLevel(options.Isolation); level < sql.LevelDefault || level > sql.LevelLinearizable {
		return nil, newError(ErrInvalid, "no such isolation level: "+level.String())
	}
	if c.inTransaction {
		return nil, newError(ErrInvalid, "the connection already has an open transaction")
	}
	begin := "BEGIN"
	if options.ReadOnly {
		begin = "BEGIN READONLY"
	}
	if _, err := c.ExecContext(ctx, begin, nil); err != nil {
		c.rollBack() // A failed BEGIN leaves a failed transaction.
		return nil, err
	}
	c.tx = &tx{c, ctx, settingsOf(ctx).term}
	return c.tx, nil
}

func (c *conn) rollBack() (err error) {
	c.tx = nil
	if c.inTransaction {
		_, err = c.ExecContext(context.Background(), "ROLLBACK", nil)
	}
	return err
}

func (t *tx) Commit() error {
	_, err := t.conn.ExecContext(t.ctx, "COMMIT", nil)
	t.conn.rollBack() // For database/sql, a failed COMMIT ends the transaction, too.
	return err
}

func (t *tx) Rollback() error { return t.conn.rollBack() }
