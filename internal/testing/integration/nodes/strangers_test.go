package nodes_test

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"net"
	"testing"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/transport/wire"
)

// twoNodes starts a fleet with mutual TLS.
func twoNodes(t *testing.T, ours *authority) (one, two *fleet.Node, id ident.FleetID) {
	t.Helper()
	first, second := testConfig(t, "n1"), testConfig(t, "n2")
	first.TLS, second.TLS = ours.node("n1"), ours.node("n2")
	one = activate(t, "zone-0", first)
	second.Join = []string{one.GossipAddr()}
	two = activate(t, "zone-1", second)
	s, err := one.Status(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return one, two, s.FleetID
}

// stranger connects to nodes with any identity, and with the certificate that it has.
func stranger(t *testing.T, cert *tls.Config, as wire.Config, nodes ...*fleet.Node) *wire.Transport {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	as.Boot, as.Listener, as.Handler, as.Starts = 1, listener, nobody{}, firstStart{}
	as.TLS, as.SharedCertificate = func() *tls.Config { return cert }, true
	as.Resolve = func(id ident.NodeID) (string, bool) {
		for _, n := range nodes {
			if n.ID() == id {
				return n.ListenAddr(), true
			}
		}
		return "", false
	}
	s, err := wire.New(as)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close() })
	return s
}

// firstStart is the record of starts of a node that starts for the first time. It accepts every other node.
type firstStart struct{}

func (firstStart) Own() (ident.Start, uint64)              { return ident.Start{Number: 1, Value: 1}, 0 }
func (firstStart) Show(number uint64) (uint64, uint64)     { return number, 0 }
func (firstStart) Recall(ident.NodeID) wire.Recall         { return wire.Recall{} }
func (firstStart) Judge(context.Context, wire.Claim) error { return nil }
func (firstStart) Catalog() ident.GroupID                  { return ident.Catalog }
func (firstStart) Refused(ident.NodeID, string)            {}

// nobody is a handler that ignores everything.
type nobody struct{ wire.Handler }

func (nobody) Connected(ident.NodeID, uint64) {}
func (nobody) Disconnected(ident.NodeID)      {}

// Hazard 53: any certificate that the authority had signed was once enough to act as a node: to send consensus
// messages, to call, and to remove groups without the admin token.
func TestHazard53_ACertificateOpensNoOtherNodesPlace(t *testing.T) {
	t.Parallel()
	ours := newAuthority(t)
	one, two, id := twoNodes(t, ours)
	for what, claim := range map[string]struct{ name, certificate string }{
		"n3's certificate as n2":             {"n2", "n3"},
		"n3's certificate with n2's NodeID":  {"n3", "n3"},
		"a client's certificate as somebody": {"client", "alice"},
	} {
		s := stranger(t, ours.node(claim.certificate), wire.Config{Fleet: id, Node: two.ID(), Name: claim.name}, one)
		if _, err := s.Call(t.Context(), one.ID(), []byte("anything")); !errors.Is(err, wire.ErrCertificate) {
			t.Errorf("%s: %v", what, err)
		}
	}
}

// Hazard 52: one vote request with the last possible term once stopped a group forever, and with the catalog the whole
// fleet.
func TestHazard52_OneMessageDoesNotEndAGroup(t *testing.T) {
	t.Parallel()
	ours := newAuthority(t)
	one, two, id := twoNodes(t, ours)
	nodes := []*fleet.Node{one, two}
	if err := one.AddConsensusGroup(t.Context(), "g", 2, counterType); err != nil {
		t.Fatal(err)
	}
	g, err := one.GroupStatus(t.Context(), "g")
	if err != nil {
		t.Fatal(err)
	}
	s := stranger(t, ours.node("n3"), wire.Config{Fleet: id, Node: 3, Name: "n3"}, nodes...)
	const believed = 1000
	for _, of := range []ident.GroupID{ident.Catalog, g.GroupID} {
		for _, n := range nodes {
			for _, term := range []uint64{1<<64 - 1, g.Term + believed} {
				for member := range consensus.MemberID(3) {
					vote := consensus.Message{Kind: consensus.MsgVote, From: 99, To: member + 1, Term: term, Context: 1}
					// Until it is connected, what is sent waits.
					if err := s.Send(n.ID(), func(b []byte) []byte {
						return consensus.AppendMessage(binary.LittleEndian.AppendUint64(b, uint64(of)), &vote)
					}); err != nil {
						t.Fatal(err)
					}
				}
			}
		}
	}
	for g.Term <= believed {
		if g, err = one.GroupStatus(t.Context(), "g"); err != nil {
			t.Fatal(err)
		}
	}
	if g.Term > 1<<32 {
		t.Errorf("the group is in term %d", g.Term)
	}
	mustAdd(t, two, "g", 1, 1)
	if err := two.AddConsensusGroup(t.Context(), "h", 2, counterType); err != nil {
		t.Errorf("the catalog: %v", err)
	}
}
