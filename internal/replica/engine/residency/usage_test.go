package residency

import (
	"slices"
	"testing"
)

const mib = 1 << 20

// holding returns 100 MiB of memory whose members are all in the shares, each on an event loop of its own.
func holding(shares ...Share) *Memory {
	used := int64(0)
	b := &Memory{Limit: 100 * mib, Used: func() int64 { return used }}
	for loop, s := range shares {
		used += s.Bytes
		b.Report(loop, Census{s.Holder: s})
	}
	return b
}

func share(typeName string, cause Cause, size, rows int64) Share {
	return Share{Holder: Holder{typeName, cause}, Groups: 1, Bytes: size * mib, Rows: rows * mib}
}

func TestOnlyWhatTakesTheMemoryIsRefused(t *testing.T) {
	for name, c := range map[string]struct {
		shares   []Share
		fullHeap bool
		want     []string // for the type user
	}{
		"a burst of loads": {shares: []Share{share("user", Called, 500, 400)}},
		"some effects":     {shares: []Share{share("user", Effects, 170, 160)}},
		"many effects":     {shares: []Share{share("user", Effects, 180, 160)}, want: []string{"work"}},
		"on two event loops": {
			shares: []Share{share("user", Effects, 90, 0), share("user", Messages, 90, 0)}, want: []string{"work"},
		},
		"far too many effects":   {shares: []Share{share("user", Effects, 210, 0)}, want: []string{"work", "overrun"}},
		"another type's effects": {shares: []Share{share("order", Effects, 500, 0), share("user", Effects, 10, 0)}},
		"kept states":            {shares: []Share{share("user", Kept, 500, 1), share("user", Effects, 50, 0)}},
		"kept rows":              {shares: []Share{share("user", Kept, 140, 130)}, want: []string{"rows"}},
		"one large table":        {shares: []Share{share("user", Outgrown, 140, 130)}, want: []string{"rows"}},
		"a full heap":            {shares: []Share{share("user", Called, 90, 80)}, fullHeap: true},
		"effects in a full heap": {
			shares: []Share{share("user", Effects, 20, 0)}, fullHeap: true, want: []string{"work", "overrun"},
		},
	} {
		b := holding(c.shares...)
		if c.fullHeap {
			b.FollowHeap(950*mib, 1000*mib)
		}
		var got []string
		refusals := []bool{b.RefusesWork("user"), b.IsOverrun("user"), b.RowsDoNotFit()}
		for i, refused := range refusals {
			if refused {
				got = append(got, []string{"work", "overrun", "rows"}[i])
			}
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: refused are %v, want %v", name, got, c.want)
		}
	}
}

func TestAFullHeapStopsRowsOnANodeWithoutADisk(t *testing.T) {
	b := holding()
	b.RowsStayInHeap = true
	b.FollowHeap(950*mib, 1000*mib)
	if !b.RowsDoNotFit() {
		t.Error("rows may still fill the heap")
	}
}

func TestACensusReplacesTheLastOneOfItsEventLoop(t *testing.T) {
	small, large := share("user", Called, 10, 0), share("user", Effects, 200, 0)
	b := holding(small, large)
	if got := b.Shares(); !slices.Equal(got, []Share{large, small}) {
		t.Errorf("the shares are %v", got)
	}
	b.Report(1, nil)
	if b.RefusesWork("user") || !slices.Equal(b.Shares(), []Share{small}) {
		t.Errorf("the shares are still %v", b.Shares())
	}
}
