package tables

import (
	"testing"

	"github.com/raftfleet/raftfleet/internal/data/rows"
)

func TestAMeteredTxTimesItsReadsOfRows(t *testing.T) {
	var used Usage
	var now int64
	tx := Reading(rows.None, nil).Metered(&used, func() int64 { now++; return now }).Begin(nil)
	tx.rows.Get(recordSpace, []byte("t"))
	tx.rows.Get("t", []byte("key"))
	fetch(nil, tx.rows, "t", everything, 2)
	_ = tx.count(nil)
	tx.Close()
	tx.Close()
	if want := (Usage{Read: 1, Disk: 2}); used.Read != want.Read || used.Written != 0 || used.Disk != want.Disk {
		t.Errorf("%+v, want %+v", used, want)
	}
}
