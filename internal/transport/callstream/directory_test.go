package callstream

import (
	"bytes"
	"errors"
	"testing"
)

func TestADirectoryHasLimits(t *testing.T) {
	for _, d := range []*Directory{{Nodes: make([]Node, MaxNodes+1)}, {Routes: make([]Route, MaxRoutes+1)}} {
		_, err := NewReader(bytes.NewReader((&Answer{Directory: d}).Append(nil))).Answer()
		if !errors.Is(err, ErrMalformed) {
			t.Errorf("%d nodes and %d routes: %v", len(d.Nodes), len(d.Routes), err)
		}
	}
}
