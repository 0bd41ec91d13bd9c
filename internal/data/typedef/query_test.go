package typedef

import (
	"bytes"
	"testing"
)

func FuzzReadQuery(f *testing.F) {
	const past = "\x00raftfleet as of\x00\x00\x00\x00\x00\x00\x00\x00\x07"
	for encoded, want := range map[string]Query{
		"":                              {},
		"\x03get":                       {},
		past[:len(past)-1]:              {},
		past + "\x03get":                {Kind: PastQuery, At: 7},
		past + "\x0e(global index)\x02": {Kind: PastQuery, At: 7},
		"\x00raftfleet trial\x00":       {Kind: TrialQuery},
		"\x00raftfleet index\x00":       {Kind: IndexReadQuery},
		"\x0e(global index)":            {Kind: InquiryQuery},
		"\x0e(global index)\x01":        {Kind: InquiryQuery, Purpose: ForUpkeep},
		"\x0e(global index)\x02":        {Kind: InquiryQuery, Purpose: ForWriter},
	} {
		q := ReadQuery([]byte(encoded))
		if q.Kind != want.Kind || q.At != want.At || q.Purpose != want.Purpose || q.Trial != nil {
			f.Errorf("%q is read as %+v, want %+v", encoded, q, want)
		}
		f.Add(q.Encoded)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		q := ReadQuery(b)
		again := b
		switch {
		case q.Kind == IndexReadQuery:
			again = append(BeginIndexRead(), q.IndexRead()...)
		case q.Kind == InquiryQuery && len(q.Inquiry()) > 0:
			again = append(BeginInquiry(q.Purpose), q.Inquiry()...)
		}
		if !bytes.Equal(again, b) {
			t.Errorf("%q is encoded again as %q", b, again)
		}
		if then := ReadQuery(q.AsOf(9).Encoded); then.At != 9 || !bytes.Equal(then.Timeless(), q.Timeless()) {
			t.Errorf("%q at another time is %+v", b, then)
		}
	})
}
