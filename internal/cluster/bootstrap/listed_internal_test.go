package bootstrap

import (
	"errors"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/gossip"
)

// While a majority is there and listens for a few seconds, nobody is told to start more nodes.
func TestWhatListedNodesLack(t *testing.T) {
	l := &ListedNodes{Size: 3, Fresh: []gossip.Meta{{Node: 1}}}
	if !strings.Contains(l.Missing(1).Error(), "it takes 2") || !strings.Contains(l.Remedy(1), "start") {
		t.Errorf("one of three: %v; %s", l.Missing(1), l.Remedy(1))
	}
	l.Fresh = append(l.Fresh, gossip.Meta{Node: 2})
	if !strings.Contains(l.Missing(1).Error(), "enough") || strings.Contains(l.Remedy(1), "start") {
		t.Errorf("two of three: %v; %s", l.Missing(1), l.Remedy(1))
	}
	l.failedVote = errors.New("bad certificate")
	if !errors.Is(l.Missing(1), l.failedVote) || !strings.Contains(l.Remedy(1), "certificates") {
		t.Errorf("after a failed vote: %v; %s", l.Missing(1), l.Remedy(1))
	}
}

func TestANodeWhoseNameIsLoopbackSaysSo(t *testing.T) {
	l := &ListedNodes{Size: 3, Fresh: []gossip.Meta{{Node: 1}}, addr: "127.0.1.1:7946", hasNames: true}
	if !strings.Contains(l.Remedy(1), l.addr) {
		t.Error(l.Remedy(1))
	}
}
