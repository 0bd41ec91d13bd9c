package typedef

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"time"

	"github.com/raftfleet/raftfleet/internal/data/history"
)

// A query of the past travels inside another query, so every path carries its time. Release 4 takes that for an unknown operation.
//
//	query = asOfHead time(8) query(rest)
const asOfHead = "\x00raftfleet as of\x00"

// Moment returns a time in ns since 1970. It is never 0, and leaves room to add to it.
func Moment(t time.Time) int64 {
	const latest = math.MaxInt64 / 4 * 3
	switch {
	case t.Before(time.Unix(0, 1)):
		return 1
	case t.After(time.Unix(0, latest)):
		return latest
	}
	return t.UnixNano()
}

// AsOf returns a query of the past, or the query itself for the time 0.
func AsOf(query []byte, at int64) []byte {
	if at == 0 {
		return query
	}
	return append(binary.BigEndian.AppendUint64([]byte(asOfHead), uint64(at)), query...)
}

// CutAsOf reads what AsOf returned.
func CutAsOf(b []byte) (query []byte, at int64) {
	if len(b) < len(asOfHead)+8 || b[0] != 0 || !bytes.HasPrefix(b, []byte(asOfHead)) {
		return b, 0
	}
	return b[len(asOfHead)+8:], Moment(time.Unix(0, int64(binary.BigEndian.Uint64(b[len(asOfHead):]))))
}

// CheckAsOf returns an error if a type refuses queries of the past. d may be nil.
func CheckAsOf(d Definition) error {
	if d != nil && d.RefusesAsOf() {
		return fmt.Errorf("the type has RefuseAsOf, so only operators can read its past, with fleetctl sql --as-of: %w", history.ErrUnknown)
	}
	return nil
}
