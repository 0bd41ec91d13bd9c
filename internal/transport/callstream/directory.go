package callstream

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// A client that calls leaders directly asks for the fleet's nodes and for the routes of its groups. Both are only
// hints, since any node serves any call.

const (
	// MaxNodes is how many nodes an answer to ListNodes may have.
	MaxNodes = 10_000
	// MaxRoutes is how many routes an answer to ListRoutes may have.
	MaxRoutes = 2000

	// ProofPath needs no token. If a request for it has a ChallengeHeader, the answer has a ProofHeader.
	ProofPath       = "/livez"
	ChallengeHeader = "Raftfleet-Challenge"
	ProofHeader     = "Raftfleet-Proof"

	// FleetHeader has the name that a caller expects the fleet to have. A node that knows this header says so with
	// FleetCheckedHeader in every answer, also in that for ProofPath.
	FleetHeader        = "Raftfleet-Fleet"
	FleetCheckedHeader = "Raftfleet-Fleet-Checked"
)

// Proof returns a node's response to a challenge. A client checks it before it sends its token to a learned address,
// which may belong to another process by now. The proof reveals neither ID, and cannot be computed without both. It is
// no defense against someone who relays the connection; that takes TLS.
func Proof(fleet ident.FleetID, node ident.NodeID, challenge string) string {
	key := binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(nil, uint64(fleet)), uint64(node))
	mac := hmac.New(sha256.New, key)
	mac.Write([]byte(challenge))
	return hex.EncodeToString(mac.Sum(nil))
}

// A Directory is the answer to ListNodes or ListRoutes.
type Directory struct {
	Nodes  []Node
	Routes []Route
	Next   string // the Filter.After of the next page of routes; empty after the last page
}

// A Node is a node that may lead groups.
type Node struct {
	ID      ident.NodeID
	Zone    string
	Address string // host:port of its admin API
}

// A Route says where a group is probably led. It also has the session that Open would return.
type Route struct {
	Name    string
	Group   ident.GroupID
	Leader  ident.NodeID
	Session uint64 // the ID of the client's implicit session; 0 if it must use Open
}

func (d *Directory) fields(c *coder) {
	list(c, &d.Nodes, MaxNodes, func(n *Node) {
		number(c, &n.ID)
		c.text(&n.Zone)
		c.text(&n.Address)
	})
	list(c, &d.Routes, MaxRoutes, func(r *Route) {
		c.text(&r.Name)
		number(c, &r.Group)
		number(c, &r.Leader)
		number(c, &r.Session)
	})
	c.text(&d.Next)
}

// size returns about how many bytes the directory takes in a frame.
func (d *Directory) size() (bytes int) {
	const numbers = 32
	for i := range d.Nodes {
		bytes += numbers + len(d.Nodes[i].Zone) + len(d.Nodes[i].Address)
	}
	for i := range d.Routes {
		bytes += numbers + len(d.Routes[i].Name)
	}
	return bytes
}
