package transaction

import (
	"encoding/binary"
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/binfmt"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// Direct makes the requests of one try of a direct transaction.
type Direct struct {
	ID          protocol.ID
	Coordinator string
	Steps       typedef.Steps
	Names       []string // of all groups, sorted

	request *protocol.Request
}

// NewDirect reads a RequestDirect. It returns false unless that has steps for the coordinator and for another group.
func NewDirect(r *protocol.Request, id protocol.ID, coordinator string) (Direct, bool) {
	steps, err := typedef.StepsFormat.Borrow(r.Body)
	d := Direct{ID: id, Coordinator: coordinator, Steps: steps, Names: steps.Groups(), request: r}
	return d, err == nil && steps.Check() == nil && len(d.Names) > 1 && slices.Contains(d.Names, coordinator)
}

// A Vote is the answer of a participant that has locked itself.
type Vote struct {
	Name    string
	Token   uint64
	Outcome []byte // of its steps, in typedef.OutcomeFormat
}

// keepsKey reports whether a group stores the caller's key.
func (d *Direct) keepsKey(name string) bool {
	return d.request.ID != protocol.ID{} && name == d.Names[0]
}

// Prepare returns the prepare for a participant. Its Type is the name of the caller's token, and its Previous has the flags in
// package protocol. A participant that keeps the key gets all steps, which the key's fingerprint covers, and this as the Reply:
//
//	key = ID(16) Brief(1) Previous(8)
func (d *Direct) Prepare(name string, waits, holdsOthers bool) protocol.Request {
	r := d.request
	prepare := protocol.Request{
		Kind: protocol.RequestPrepare, ID: d.ID, Name: d.Coordinator, Number: uint64(protocol.Direct), Type: r.Name, Body: r.Body,
		Brief: !waits,
	}
	if holdsOthers {
		prepare.Previous |= protocol.PrepareHoldsOthers
	}
	if len(d.Names) == 2 && r.Type != protocol.Alone {
		prepare.Previous |= protocol.PrepareInSeries
	}
	if d.keepsKey(name) {
		prepare.Reply = string(binary.BigEndian.AppendUint64(append(r.ID[:], binfmt.ByteOf(r.Brief)), r.Previous))
	} else if len(d.Names) > 2 {
		own, _ := d.Steps.For(name, d.Names)
		prepare.Body = typedef.StepsFormat.Append(nil, own)
	}
	return prepare
}

// keyIn returns the caller's request as far as the key in a prepare needs it. Its ID is zero if the prepare has no key.
func keyIn(prepare *protocol.Request) *protocol.Request {
	const idBytes = len(protocol.ID{})
	r, key := &protocol.Request{Body: prepare.Body}, []byte(prepare.Reply)
	if len(key) == idBytes+1+8 {
		r.ID, r.Brief, r.Previous = protocol.ID(key), key[idBytes] != 0, binary.BigEndian.Uint64(key[idBytes+1:])
	}
	return r
}

// Voted returns the request that decides. The votes are those of all participants by name, or of those up to the first one whose steps have failed.
//
// Its Reply has the votes. Its Type has the ID of the transaction, and then those of earlier decisions that all participants know.
func (d *Direct) Voted(votes []Vote, forget []protocol.ID) protocol.Request {
	ids := append(make([]byte, 0, len(d.ID)*(1+len(forget))), d.ID[:]...)
	for _, known := range forget {
		ids = append(ids, known[:]...)
	}
	encoded := make([]byte, 0, 128)
	for _, v := range votes {
		encoded = binfmt.AppendBytes(binfmt.AppendNumbers(encoded, v.Token), v.Outcome)
	}
	voted := *d.request
	voted.Kind, voted.Type, voted.Reply = protocol.RequestVoted, string(ids), string(encoded)
	return voted
}

// votesIn reads the Reply of a RequestVoted. It returns nil if that is malformed.
func (d *Direct) votesIn(reply string) (votes []Vote) {
	in := binfmt.Reader{Rest: []byte(reply)}
	for _, name := range d.Names {
		if name != d.Coordinator && len(in.Rest) > 0 {
			votes = append(votes, Vote{name, in.Uvarint(), in.Next()})
		}
	}
	if in.Failed || len(in.Rest) > 0 {
		return nil
	}
	return votes
}

// Verdicts returns what each participant that has voted must be told, given the answer to the RequestVoted.
//
// The caller's session answers a repeated request with the first answer, which belongs to the locks of another try. So an answer counts only if it
// has the token of the first vote. Otherwise all participants abort.
func (d *Direct) Verdicts(votes []Vote, answer protocol.Answer) []Participant {
	outcome, err := typedef.OutcomeFormat.Borrow(answer.Body)
	if err != nil || answer.Status != protocol.StatusDone || len(votes) == 0 || answer.Number != votes[0].Token {
		return d.verdicts(votes, typedef.Outcome{Failed: true}, nil)
	}
	return d.verdicts(votes, outcome, answer.Body)
}

func (d *Direct) verdicts(votes []Vote, outcome typedef.Outcome, encoded []byte) []Participant {
	all := make([]Participant, len(votes))
	for i, v := range votes {
		if all[i].Name = v.Name; !outcome.Failed {
			all[i].Token = v.Token
		}
		if d.keepsKey(v.Name) {
			all[i].Outcome = encoded
		} else if outcome.Time != 0 {
			all[i].Outcome = outcomeAnswer(typedef.Outcome{Time: outcome.Time}).Body
		}
	}
	return all
}
