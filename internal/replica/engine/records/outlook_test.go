package records

import (
	"testing"

	"github.com/raftfleet/raftfleet/internal/storage/store"
)

var someOutlooks = []Outlook{
	{Kind: Idle},
	{Kind: Idle, At: 1 << 60, Mark: store.Due{Time: 1 << 59, Timer: 1 << 60, Timers: 3}},
	{Kind: Busy},
	{Kind: Transacting},
	{Kind: Unusual},
}

func TestAnOutlookIsReadAsItWasWritten(t *testing.T) {
	for _, o := range someOutlooks {
		if got := ReadOutlook(o.AppendTo(nil)); got != o {
			t.Errorf("%+v is read as %+v", o, got)
		}
	}
	for _, note := range []string{"\x00", "\x09", "\x01\x80", "\x01\x01\x01\x01\x01\x01"} {
		if got := ReadOutlook([]byte(note)); got.Kind != Unusual {
			t.Errorf("%q is read as %+v", note, got)
		}
	}
}

func FuzzReadOutlook(f *testing.F) {
	for _, o := range someOutlooks {
		f.Add(o.AppendTo(nil))
	}
	f.Fuzz(func(t *testing.T, note []byte) {
		if o := ReadOutlook(note); len(note) > 0 && ReadOutlook(o.AppendTo(nil)) != o {
			t.Errorf("%x is read as %+v, which is not written alike", note, o)
		}
	})
}
