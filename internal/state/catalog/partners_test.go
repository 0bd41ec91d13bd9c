package catalog

import (
	"testing"

	"github.com/raftfleet/raftfleet/internal/base/feature"
)

func TestHazard450_OnlyANewFleetGetsCopysetsByDefault(t *testing.T) {
	for createdUnder, want := range map[int]string{feature.Release6: "", feature.Newest: defaultPartners} {
		m := New()
		for i, rules := range []int{createdUnder, feature.Newest} { // the creator starts twice
			command, err := Encode(&RegisterNode{ID: 1, Name: "a", Weight: 1, Wire: "w", Has: 1})
			if err == nil {
				_, err = m.ApplyUnder(rules, uint64(i+1), 1, command)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		if got := m.Settings()[DefaultPartnersKey]; got != want {
			t.Errorf("a fleet that was created under version %d has the default %q, want %q", createdUnder, got, want)
		}
	}
}
