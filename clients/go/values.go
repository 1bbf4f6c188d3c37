package quorate

// #include <quorate.h>
import "C"

import (
	"database/sql"
	"database/sql/driver"
	"encoding/binary"
	"fmt"
	"math"
	"reflect"
	"strings"
	"time"
)

// This file converts between Go's values and those of batch.h.

// Times are stored in UTC and in this form, so they sort as text, and SQLite's functions read them.
const storedTime = "2006-01-02 15:04:05.999999999-07:00"

// The forms of a time that SQLite's functions read, with a blank in place of the T.
var timeLayouts = []string{"2006-01-02 15:04:05Z07:00", time.DateTime, "2006-01-02 15:04Z07:00", "2006-01-02 15:04", time.DateOnly}

func appendWord(to []byte, kind byte, word uint64) []byte {
	return binary.NativeEndian.AppendUint64(append(to, kind), word)
}

func appendValue(to []byte, value driver.Value) ([]byte, error) {
	switch v := value.(type) {
	case nil:
		return append(to, C.QUORATE_COLUMN_NULL), nil
	case int64:
		return appendWord(to, C.QUORATE_COLUMN_INTEGER, uint64(v)), nil
	case float64:
		return appendWord(to, C.QUORATE_COLUMN_FLOAT, math.Float64bits(v)), nil
	case bool:
		if v {
			return appendValue(to, int64(1))
		}
		return appendValue(to, int64(0))
	case string:
		return append(appendWord(to, C.QUORATE_COLUMN_TEXT, uint64(len(v))), v...), nil
	case []byte:
		if v == nil {
			return appendValue(to, nil)
		}
		return append(appendWord(to, C.QUORATE_COLUMN_BLOB, uint64(len(v))), v...), nil
	case time.Time:
		return appendValue(to, v.UTC().Format(storedTime))
	}
	return to, newError(ErrInvalid, fmt.Sprintf("SQLite has no type for an argument of the type %T", value))
}

// nextValue returns the first value of from, as a copy, and the bytes after it.
func nextValue(from []byte) (driver.Value, []byte) {
	if from[0] == C.QUORATE_COLUMN_NULL {
		return nil, from[1:]
	}
	word, rest := binary.NativeEndian.Uint64(from[1:]), from[9:]
	switch from[0] {
	case C.QUORATE_COLUMN_INTEGER:
		return int64(word), rest
	case C.QUORATE_COLUMN_FLOAT:
		return math.Float64frombits(word), rest
	case C.QUORATE_COLUMN_TEXT:
		return string(rest[:word]), rest[word:]
	}
	return append([]byte{}, rest[:word]...), rest[word:]
}

// A column is a column of a result.
type column struct {
	name     string
	declared string       // its declared type, in upper case and without a size; "" for an expression
	scanType reflect.Type // a type that holds its values, if they have the declared type
	convert  func(driver.Value) driver.Value
}

func newColumn(name, declared string) column {
	declared, _, _ = strings.Cut(declared, "(")
	c := column{name: name, declared: strings.ToUpper(strings.TrimSpace(declared))}
	has := func(part string) bool { return strings.Contains(c.declared, part) }
	switch {
	case c.declared == "DATE" || c.declared == "DATETIME" || c.declared == "TIMESTAMP":
		c.scanType, c.convert = reflect.TypeFor[sql.NullTime](), asTime
	case c.declared == "BOOLEAN" || c.declared == "BOOL":
		c.scanType, c.convert = reflect.TypeFor[sql.NullBool](), asBool
	case has("INT"): // The remaining cases are SQLite's rules of affinity.
		c.scanType = reflect.TypeFor[sql.NullInt64]()
	case has("CHAR") || has("CLOB") || has("TEXT"):
		c.scanType = reflect.TypeFor[sql.NullString]()
	case has("BLOB"):
		c.scanType = reflect.TypeFor[[]byte]()
	case has("REAL") || has("FLOA") || has("DOUB"):
		c.scanType = reflect.TypeFor[sql.NullFloat64]()
	default:
		c.scanType = reflect.TypeFor[any]()
	}
	return c
}

// asTime converts a text or a Unix time. It leaves other values unchanged, so that none is lost.
func asTime(value driver.Value) driver.Value {
	switch v := value.(type) {
	case int64:
		if v > 1e12 || v < -1e12 { // As seconds, that would be beyond the year 30,000.
			return time.UnixMilli(v).UTC()
		}
		return time.Unix(v, 0).UTC()
	case string:
		v = strings.Replace(v, "T", " ", 1)
		for _, layout := range timeLayouts {
			if t, err := time.ParseInLocation(layout, v, time.UTC); err == nil {
				return t
			}
		}
	}
	return value
}

func asBool(value driver.Value) driver.Value {
	if v, ok := value.(int64); ok && (v == 0 || v == 1) {
		return v == 1
	}
	return value
}
