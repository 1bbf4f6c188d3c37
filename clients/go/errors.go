package quorate

// #include <quorate.h>
import "C"

// A Code is a class of errors, or a more specific reason. Test for one with [errors.Is].
type Code int

// The codes. Each [Error] has one. Only ErrUnknown leaves open whether a write took effect.
const (
	ErrInvalid   Code = C.QUORATE_INVALID    // an argument, option or request is invalid
	ErrTooBig    Code = C.QUORATE_TOO_BIG    // a limit is exceeded
	ErrNoMemory  Code = C.QUORATE_NOMEM      // out of memory; if the message says "was done", only the result is lost
	ErrIO        Code = C.QUORATE_IO         // a file or network operation failed
	ErrNoSpace   Code = C.QUORATE_NO_SPACE   // the disk is full
	ErrCorrupt   Code = C.QUORATE_CORRUPT    // stored bytes are damaged
	ErrMismatch  Code = C.QUORATE_MISMATCH   // data or a peer belongs to another cluster, node or version
	ErrDenied    Code = C.QUORATE_DENIED     // permission is denied
	ErrNotFound  Code = C.QUORATE_NOT_FOUND  // no such key, member, file or directory
	ErrConflict  Code = C.QUORATE_CONFLICT   // a condition does not hold, or a directory or port is in use
	ErrNoLeader  Code = C.QUORATE_NO_LEADER  // no leader can be reached
	ErrNotLeader Code = C.QUORATE_NOT_LEADER // this node is not the leader
	ErrBusy      Code = C.QUORATE_BUSY       // a queue is full, or the database is locked
	ErrTimeout   Code = C.QUORATE_TIMEOUT    // the call timed out or was cancelled
	ErrUnknown   Code = C.QUORATE_UNKNOWN    // the write may have committed, or may still commit
	ErrClosed    Code = C.QUORATE_CLOSED     // the node is closed, or has stopped by itself
	ErrSQL       Code = C.QUORATE_SQL        // the statement failed
)

// The reasons.
const (
	ErrDeposed       Code = C.QUORATE_DEPOSED        // the term of [WithTerm] is over
	ErrRolledBack    Code = C.QUORATE_ROLLED_BACK    // the transaction was rolled back: run it again
	ErrRemoved       Code = C.QUORATE_REMOVED        // the cluster has removed the node, or refuses it for good
	ErrStepEdited    Code = C.QUORATE_STEP_EDITED    // a step of Migrate differs from the one that has run
	ErrNewerSchema   Code = C.QUORATE_NEWER_SCHEMA   // a newer program has run more steps than Migrate got
	ErrAlreadyDone   Code = C.QUORATE_ALREADY_DONE   // the write committed, but its result is lost
	ErrLimitExceeded Code = C.QUORATE_LIMIT_EXCEEDED // the statement needs too much time, memory or disk space
	ErrSyntax        Code = C.QUORATE_SYNTAX         // the statement is not valid SQL
	ErrNoSuchTable   Code = C.QUORATE_NO_SUCH_TABLE  // the statement names a table that does not exist
	ErrNoSuchColumn  Code = C.QUORATE_NO_SUCH_COLUMN // the statement names a column that does not exist
	ErrNoSuchObject  Code = C.QUORATE_NO_SUCH_OBJECT // it names a missing function, index, view or collation
	ErrExists        Code = C.QUORATE_EXISTS         // a table, column, index, view or trigger has that name
	ErrUnique        Code = C.QUORATE_UNIQUE         // a UNIQUE or PRIMARY KEY constraint failed
	ErrNotNull       Code = C.QUORATE_NOT_NULL       // a NOT NULL constraint failed
	ErrCheck         Code = C.QUORATE_CHECK          // a CHECK constraint failed
	ErrForeignKey    Code = C.QUORATE_FOREIGN_KEY    // a FOREIGN KEY constraint failed
	ErrWrongType     Code = C.QUORATE_WRONG_TYPE     // a value does not fit a column of a STRICT table, or a rowid
	ErrConstraint    Code = C.QUORATE_CONSTRAINT     // another constraint failed
)

// Error returns the name of the code, such as "not_found".
func (c Code) Error() string { return C.GoString(C.quorate_errstr(C.int(c))) }

// An Error is a failed call. [errors.Is] matches its code, its reason, and the error of a context that
// ended the call.
type Error struct {
	Code       Code
	Reason     Code // equal to Code, unless a reason applies
	SQLiteCode int  // SQLite's extended result code, if a statement failed; otherwise 0
	Message    string
	cause      error
}

func (e *Error) Error() string { return "quorate: " + e.Message }

// Is reports whether target is the error's code or reason.
func (e *Error) Is(target error) bool { return target == e.Code || target == e.Reason }

// Unwrap returns the error of the context that ended the call, or nil.
func (e *Error) Unwrap() error { return e.cause }

// MayRetry reports whether the call changed nothing, and may succeed if it is repeated. In a transaction,
// repeat the whole transaction.
func (e *Error) MayRetry() bool {
	return e.Reason == ErrRolledBack || C.quorate_may_retry(C.int(e.Code)) != 0
}

func newError(code Code, message string) *Error {
	return &Error{Code: code, Reason: code, Message: message}
}

func errorOf(e *C.struct_quorate_error) *Error {
	return &Error{Code: Code(e.code), Reason: Code(C.quorate_reason(e)), Message: C.GoString(&e.text[0])}
}
