package backup_test

import (
	"bytes"
	"errors"
	"io"
	"testing"

	"github.com/raftfleet/raftfleet/internal/cluster/backup"
)

// A partial restore goes on after damage, so the same damage must not be reported forever.
func TestAChainWhoseBaseLacksAGroupEnds(t *testing.T) {
	var files bytes.Buffer
	write := func(head backup.Head, entries ...backup.Entry) {
		w, err := backup.NewWriterOn(&files, head, nil)
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range entries {
			w.List(e)
		}
		if _, err := w.Close(); err != nil {
			t.Fatal(err)
		}
	}
	lacking := backup.Entry{Group: backup.Group{Name: "a", Type: "t", ID: 7, Replicas: 1, Index: 3}, Place: backup.InBase}
	write(backup.Head{ID: "0000000000000002", Base: &backup.Base{ID: "0000000000000001"}}, lacking)
	write(backup.Head{ID: "0000000000000001"})
	chain, err := backup.NewChain(&files)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []error{backup.ErrDamaged, io.EOF} {
		if _, err := chain.Next(); !errors.Is(err, want) {
			t.Fatalf("got %v, want %v", err, want)
		}
	}
}
