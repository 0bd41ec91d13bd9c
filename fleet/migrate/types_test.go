package migrate_test

// The types of the program that wrote testdata/release1. This file compiles with release 1 too.

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/big"
	"net/netip"
	"time"

	"github.com/raftfleet/raftfleet/group"
)

type Stamp struct {
	By string
	At time.Time
}

type Extra struct{ Note string }

type counts struct{ Booked, Refused int }

// Color encodes itself as text.
type Color struct{ r, g, b uint8 }

func (c Color) MarshalText() ([]byte, error) {
	return fmt.Appendf(nil, "#%02x%02x%02x", c.r, c.g, c.b), nil
}

func (c *Color) UnmarshalText(text []byte) error {
	_, err := fmt.Sscanf(string(text), "#%02x%02x%02x", &c.r, &c.g, &c.b)
	return err
}

// Booking has every kind of field.
type Booking struct {
	Stamp
	*Extra
	Cents   int64 `msgpack:"c"`
	Serial  uint64
	Rate    float32
	Share   float64
	Open    bool
	Due     *time.Time
	History []time.Time
	Wait    time.Duration
	Tags    map[string]int `msgpack:"t"`
	ByDay   map[int16][]string
	Hash    [4]byte
	Blob    []byte `msgpack:",omitempty"`
	Color   Color
	From    netip.Addr
	Large   *big.Int
}

type Ledger struct {
	counts
	Stamp
	Bookings []Booking
	Notes    []string
	Index    uint64
	Total    int64 `msgpack:"-"`
}

func (l *Ledger) Rebuild() error {
	for _, b := range l.Bookings {
		l.Total += b.Cents
	}
	return nil
}

var ledgers = group.Define("ledger", func() *Ledger { return new(Ledger) })

var (
	_ = group.CommandWithMeta(ledgers, "book", func(m group.Meta, l *Ledger, b Booking) (Stamp, error) {
		if b.Cents == 0 {
			l.Refused++
			return Stamp{}, errors.New("nothing to book")
		}
		l.Booked++
		l.Bookings, l.Total, l.Stamp, l.Index = append(l.Bookings, b), l.Total+b.Cents, Stamp{b.By, m.Time}, m.Index
		return l.Stamp, nil
	})
	_ = group.Command(ledgers, "note", func(l *Ledger, about any) (int, error) {
		l.Notes = append(l.Notes, fmt.Sprint(about))
		return len(l.Notes), nil
	})
	_ = group.Command(ledgers, "close", func(l *Ledger, _ group.None) (group.None, error) {
		l.Notes = append(l.Notes, "closed")
		return group.None{}, nil
	})
	_ = group.Query(ledgers, "show", func(l *Ledger, _ group.None) (shown, error) { return shown{*l, l.Total}, nil })
)

type shown struct {
	Ledger Ledger
	Total  int64
}

// Sum writes its own snapshots.
type Sum struct{ n int64 }

func (s *Sum) Snapshot() (func(io.Writer) error, error) {
	n := s.n
	return func(w io.Writer) error { return binary.Write(w, binary.BigEndian, n) }, nil
}

func (s *Sum) Restore(r io.Reader) error { return binary.Read(r, binary.BigEndian, &s.n) }

var (
	sums = group.Define("sum", func() *Sum { return new(Sum) })
	_    = group.Command(sums, "year", func(s *Sum, t time.Time) (int64, error) { s.n += int64(t.Year()); return s.n, nil })
	_    = group.Query(sums, "get", func(s *Sum, _ group.None) (int64, error) { return s.n, nil })
)

// tape is a raw machine that appends its commands.
type tape struct{ b []byte }

func (t *tape) Apply(_ group.Meta, command []byte) ([]byte, error) {
	t.b = append(t.b, command...)
	return nil, nil
}

func (t *tape) Query([]byte) ([]byte, error) { return bytes.Clone(t.b), nil }

func (t *tape) Snapshot() (func(io.Writer) error, error) {
	b := bytes.Clone(t.b)
	return func(w io.Writer) error { _, err := w.Write(b); return err }, nil
}

func (t *tape) Restore(r io.Reader) (err error) {
	t.b, err = io.ReadAll(r)
	return err
}

var tapes = group.RawType("tape", func() group.Machine { return new(tape) })

// Expected is the content of testdata/release1/expected.json.
type Expected struct {
	Groups, Archives []ExpectedGroup
}

// ExpectedGroup is what release 1 said about a group.
type ExpectedGroup struct {
	Name, Type string
	Replicas   int
	Config     group.Config
	Members    []string // names of nodes
	Answers    []Answer
}

// Answer is a query and its result, as JSON unless the type is raw. A result of more than 8 KiB is replaced by its SHA-256.
type Answer struct{ Query, Argument, Result string }
