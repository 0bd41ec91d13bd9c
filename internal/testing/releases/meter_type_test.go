package releases

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/group"
)

// This file is the program of a user whose objects are small and mostly idle. The directories of release 8 and later
// have its states and commands, so only add to it.

type meter struct {
	Values  []int
	Rung    []string // the alarms that have fired, sorted
	Padding []byte
}

// A display is a meter for JSON. It has digests in place of the padding and the samples.
type display struct {
	Values           []int
	Rung             []string
	Padding, Samples string
}

// An alarm is a timer. When it fires, its meter tells the meter named bell, so that a test can see it without a call.
type alarm struct {
	Text  string
	After time.Duration
	Jams  bool // it fails during the recording
}

// A meterSample is a row of a meter.
type meterSample struct {
	ID   int
	Text string
}

const (
	bell       = "bell"
	jammedText = "the alarm is jammed"
)

var meters = defineMeters()

func defineMeters() *group.Definition[meter] {
	d := group.DefineObject("meter", func() *meter { return new(meter) }).OnDemand(group.OnDemand{}).Errors(errUser)
	record := func(m *meter, value int) (int, error) {
		if value < 0 {
			return 0, errUser
		}
		m.Values = append(m.Values, value)
		return len(m.Values), nil
	}
	group.Command(d, "record", record)
	group.Command(d, "audit", record).KeepKeys(48*time.Hour, 10)
	group.Command(d, "pad", func(m *meter, size int) (group.None, error) {
		m.Padding = paddingOf(size)
		return group.None{}, nil
	})
	group.Command0WithMeta(d, "close", func(meta group.Meta, _ *meter) (group.None, error) {
		group.End(meta)
		return group.None{}, nil
	})

	hear := group.Command(d, "hear", func(m *meter, text string) (group.None, error) {
		m.Rung = withText(m.Rung, text)
		return group.None{}, nil
	})
	ring := group.CommandWithMeta(d, "ring", func(meta group.Meta, m *meter, a alarm) (group.None, error) {
		if a.Jams && Recording() != "" {
			return group.None{}, errors.New(jammedText)
		}
		m.Rung = withText(m.Rung, a.Text)
		return group.None{}, hear.Send(meta, bell, a.Text)
	})
	group.CommandWithMeta(d, "arm", func(meta group.Meta, _ *meter, a alarm) (group.None, error) {
		return group.None{}, ring.Schedule(meta, a.Text, meta.Time.Add(a.After), a)
	})

	samples := group.Table(d, "samples", func(s meterSample) int { return s.ID })
	group.CommandWithMeta(d, "sample", func(meta group.Meta, _ *meter, rows []meterSample) (group.None, error) {
		for _, row := range rows {
			if err := samples.In(meta).Put(row); err != nil {
				return group.None{}, err
			}
		}
		return group.None{}, nil
	})
	group.QueryWithMeta(d, "read", func(meta group.Meta, m *meter, _ group.None) (display, error) {
		var rows []meterSample
		for row, err := range samples.In(meta).All() {
			if err != nil {
				return display{}, err
			}
			rows = append(rows, row)
		}
		return m.display(rows), nil
	})
	return d
}

func (m *meter) display(samples []meterSample) display {
	var rows strings.Builder
	for _, s := range samples {
		fmt.Fprintln(&rows, s.ID, s.Text)
	}
	return display{m.Values, m.Rung, summaryOf(m.Padding), summaryOf([]byte(rows.String()))}
}

func summaryOf(b []byte) string {
	if len(b) == 0 {
		return ""
	}
	sum := sha256.Sum256(b)
	return fmt.Sprintf("%d bytes, %x", len(b), sum[:8])
}

// paddingOf returns bytes that repeat only after 4 KiB, so that a log entry cannot be much smaller than they are.
func paddingOf(size int) []byte {
	block := make([]byte, 4<<10)
	rand.NewChaCha8([32]byte{}).Read(block)
	return slices.Repeat(block, size/len(block)+1)[:size]
}

// withText returns a sorted list with one more text. A text that arrives twice is in it twice.
func withText(sorted []string, text string) []string {
	i, _ := slices.BinarySearch(sorted, text)
	return slices.Insert(slices.Clone(sorted), i, text)
}
