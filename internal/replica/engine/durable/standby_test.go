package durable

import (
	"testing"

	"github.com/raftfleet/raftfleet/consensus"
)

func TestOnlyAStandbysCommandsWaitForASync(t *testing.T) {
	five := []consensus.Member{{ID: 1}, {ID: 2}, {ID: 3}, {ID: 4}, {ID: 5}}
	command := consensus.Entry{Index: 7, Data: []byte("x")}
	for name, c := range map[string]struct {
		voters, outgoing []consensus.Member
		self             consensus.MemberID
		entry            consensus.Entry
		waits            bool
	}{
		"a standby":           {five, nil, 6, command, true},
		"a voter":             {five, nil, 5, command, false},
		"a voter that leaves": {five, []consensus.Member{{ID: 6}}, 6, command, false},
		"too few voters":      {five[:3], nil, 6, command, false},
		"a roll call":         {five, nil, 6, consensus.Entry{Index: 7}, false},
		"a configuration":     {five, nil, 6, consensus.Entry{Index: 7, Kind: consensus.EntryConfig, Data: []byte{1}}, false},
		"the end of a batch":  {five, nil, 6, consensus.Entry{Index: 2 * standbyBatch, Data: []byte("x")}, false},
	} {
		config := &consensus.Configuration{Voters: c.voters, Outgoing: c.outgoing}
		if StandbyMayWait(config, c.self, &consensus.Write{Entries: []consensus.Entry{command, c.entry}}) != c.waits {
			t.Errorf("%s: waiting should be %t", name, c.waits)
		}
	}
}
