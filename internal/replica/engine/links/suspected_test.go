package links

import (
	"bytes"
	"slices"
	"testing"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

func TestOneFaultyNodeDoesNotMakeItsPeersSuspected(t *testing.T) {
	var v View
	v.note(1, []trouble{{2, avoided}, {3, avoided}, {8, silent}, {9, silent}})
	v.note(4, []trouble{{5, avoided}, {8, silent}, {9, silent}})
	v.note(6, []trouble{{9, silent}})
	v.sort()
	if got, want := slices.Sorted(slices.Values(v.Suspected())), []ident.NodeID{1, 4, 5, 9}; !slices.Equal(got, want) {
		t.Errorf("the nodes %d are suspected, want %d", got, want)
	}
}

func TestAfterReportFindsTheEndOfAnyReport(t *testing.T) {
	r := report{sent: 1, troubles: []trouble{{2, silent}}, reaches: []ident.NodeID{3, 4}}
	end := len(r.append(nil))
	b := append(r.append(nil), "more"...)
	for n := range len(b) + 1 {
		if got, want := AfterReport(b[:n]), b[end:max(n, end)]; !bytes.Equal(got, want) {
			t.Errorf("of %d bytes, %q follow the report, want %q", n, got, want)
		}
	}
}
