package transaction

import (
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
	Names       []string             // of all groups, sorted
	Begin       protocol.DirectBegin // the caller's request
}

// NewDirect reads a RequestDirect. It returns false unless that has steps for the coordinator and for another group.
func NewDirect(r *protocol.DirectBegin, id protocol.ID, coordinator string) (Direct, bool) {
	steps, err := typedef.StepsFormat.Borrow(r.Steps)
	d := Direct{ID: id, Coordinator: coordinator, Steps: steps, Names: steps.Groups(), Begin: *r}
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
	return d.Begin.Key.ID != protocol.ID{} && name == d.Names[0]
}

// Prepare returns the prepare for a participant. A participant that keeps the key gets all steps, which the key's
// fingerprint covers.
func (d *Direct) Prepare(name string, waits, holdsOthers bool) protocol.Request {
	prepare := protocol.DirectPrepare{
		Transaction: d.ID, Coordinator: d.Coordinator, Token: d.Begin.Token, Steps: d.Begin.Steps,
		NoWait: !waits, HoldsOthers: holdsOthers, InSeries: len(d.Names) == 2 && !d.Begin.Alone,
	}
	if d.keepsKey(name) {
		prepare.Key = d.Begin.Key
	} else if len(d.Names) > 2 {
		own, _ := d.Steps.For(name, d.Names)
		prepare.Steps = typedef.StepsFormat.Append(nil, own)
	}
	return prepare.Request()
}

// Voted returns the request that decides. The votes are those of all participants by name, or of those up to the first one whose steps have failed.
// forget lists earlier decisions that all participants know.
func (d *Direct) Voted(votes []Vote, forget []protocol.ID) protocol.Request {
	encoded := make([]byte, 0, 128)
	for _, v := range votes {
		encoded = binfmt.AppendBytes(binfmt.AppendNumbers(encoded, v.Token), v.Outcome)
	}
	return protocol.Voted{Transaction: d.ID, Begin: d.Begin, Votes: string(encoded)}.Request(forget...)
}

// votesIn reads the Votes of a protocol.Voted. It returns nil if they are malformed.
func (d *Direct) votesIn(encoded string) (votes []Vote) {
	in := binfmt.Reader{Rest: []byte(encoded)}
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
