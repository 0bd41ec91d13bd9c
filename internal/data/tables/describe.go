package tables

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/internal/data/rows"
)

// Info describes a stored table or stream.
type Info struct {
	Name, KeyShape string
	Stream         bool
	Declared       bool  // by this build
	Rows, Bytes    int64 // Bytes includes the indexes
	Failure        string
	Indexes        []IndexInfo
	Trimmed, Last  uint64 // numbers of items
	Consumers      []ConsumerInfo
}

// IndexInfo describes a stored index.
type IndexInfo struct {
	Name                    string
	Unique, Built, Declared bool
	Enforced                bool // a build that lacks it refuses puts
	Entries, Duplicates     int64
	Example                 string // the first key that several rows have
}

// ConsumerInfo describes a consumer that has begun.
type ConsumerInfo struct {
	Name      string
	Declared  bool
	Done, Lag uint64
	Since     int64 // the time of the first item that it has not taken, 0 if there is none
}

// Describe returns what an object has stored, by name. It runs no code of the program, and its time does not grow with the rows.
func (s *Schema) Describe(from rows.Reader, pending Pending) (all []Info) {
	for key, value := range from.Scan(recordSpace, everything) {
		name := string(key)
		t, size := s.Table(name), from.Size(name)
		info := Info{Name: name, Declared: t != nil, Rows: size.Rows, Bytes: size.Bytes}
		r, err := decodeRecord(name, value)
		if err == nil {
			info.describe(from, t, r, pending)
		}
		if t != nil {
			_, err = t.record(from)
		}
		if err != nil {
			info.Failure = err.Error()
		}
		all = append(all, info)
	}
	return all
}

func (info *Info) describe(from rows.Reader, t *Table, r *record, pending Pending) {
	if info.KeyShape, info.Stream, info.Failure = r.KeyShape, isStream(r.KeyShape), r.Failure; info.Stream {
		info.Trimmed, info.Last = r.beforeFirst(), r.lastNumber(from, info.Name)
	}
	for _, s := range r.Indexes {
		size := from.Size(indexSpace(info.Name, s.Name))
		info.Bytes += size.Bytes
		var example []byte
		for example = range from.Scan(duplicateSpace(indexSpace(info.Name, s.Name)), everything) {
			break
		}
		info.Indexes = append(info.Indexes, IndexInfo{
			Name: s.Name, Unique: s.Form.Unique, Built: s.Built, Declared: t != nil && t.declared(&s) >= 0, Enforced: s.Enforced,
			Entries: size.Rows, Duplicates: s.Duplicates, Example: ShowKey(s.Form.KeyShape, example),
		})
	}
	for _, c := range r.Consumers {
		done := c.done(info.Name, pending)
		info.Consumers = append(info.Consumers, ConsumerInfo{
			Name: c.Name, Declared: t != nil && slices.Contains(t.Consumers, c.Name), Done: done, Lag: info.Last - done, Since: itemAt(from, info.Name, done+1).Time,
		})
	}
}

// ShowKey returns a key as text for people, such as `"eve", 7`.
func ShowKey(shape string, key []byte) string {
	var parts []string
	for kind := range strings.SplitSeq(shape, ",") {
		text, n := "", 0
		switch end := bytes.Index(key, []byte(endOfBytes)); {
		case kind == "bytes" && end >= 0:
			text, n = strconv.Quote(strings.ReplaceAll(string(key[:end]), escapedZero, "\x00")), end+len(endOfBytes)
		case kind == "bool" && len(key) >= 1:
			text, n = strconv.FormatBool(key[0] != 0), 1
		case kind == "time" && len(key) >= 12:
			text, n = time.Unix(int64(binary.BigEndian.Uint64(key)^1<<63), int64(binary.BigEndian.Uint32(key[8:]))).UTC().Format(time.RFC3339Nano), 12
		case kind == "int" && len(key) >= 8:
			text, n = fmt.Sprint(int64(binary.BigEndian.Uint64(key)^1<<63)), 8
		case len(key) >= 8:
			text, n = fmt.Sprint(binary.BigEndian.Uint64(key)), 8
		default:
			continue
		}
		parts, key = append(parts, text), key[n:]
	}
	return strings.Join(parts, ", ")
}
