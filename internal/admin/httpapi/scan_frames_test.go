package httpapi

import (
	"bytes"
	"errors"
	"io"
	"reflect"
	"testing"

	"github.com/raftfleet/raftfleet/internal/data/relation"
)

var (
	framedParts = []relation.Part{{}, {Table: relation.Table{Columns: make([]relation.Column, 1)}}}
	framedBatch = relation.Batch{Part: 1, Object: "a", Rows: 1, Cells: relation.IntegerOf(7).Append(nil), Skipped: "why", Note: "note"}
	wholeAnswer = appendFrame(appendFrame(appendBatch(nil, framedBatch), frameBeat, nil), frameEnd, nil)
)

func FuzzScanFrames(f *testing.F) {
	f.Add(wholeAnswer)
	f.Add(appendBatch(nil, relation.Batch{Part: 2}))
	f.Add(appendBatch(nil, relation.Batch{Part: -1}))
	f.Add(appendBatch(nil, relation.Batch{Part: 1, Rows: 9}))
	f.Add(appendFrame(nil, frameError, []byte(`{"error":"no"}`)))
	f.Fuzz(func(t *testing.T, answer []byte) {
		frames := frameReader{from: bytes.NewReader(answer), parts: framedParts}
		for b, err := frames.next(); err == nil; b, err = frames.next() {
			if b.Part < 0 || b.Part >= len(framedParts) || b.Rows < 0 || b.Rows*b.Part > len(b.Cells) {
				t.Fatalf("%+v", b)
			}
		}
	})
}

func TestOnlyAWholeScanEndsWithoutAnError(t *testing.T) {
	for size := range len(wholeAnswer) + 1 {
		frames := frameReader{from: bytes.NewReader(wholeAnswer[:size]), parts: framedParts}
		b, err := frames.next()
		if err == nil && !reflect.DeepEqual(b, framedBatch) {
			t.Errorf("%d bytes: %+v", size, b)
		}
		for err == nil {
			_, err = frames.next()
		}
		if errors.Is(err, io.EOF) != (size == len(wholeAnswer)) {
			t.Errorf("%d bytes: %v", size, err)
		}
	}
}
