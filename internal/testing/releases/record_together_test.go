//go:build unix

package releases

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// This file says what objects, and groups that work together, have stored and left half done. The names of groups and the texts of
// messages decide which requests wait: see isHeld.

// open adds a group in the place that its name begins with, and gives it 100 cents.
func (r *recorder) open(name, typ string) string {
	place, _, _ := strings.Cut(name, "/")
	r.add(name, typ, 3, fleet.WithConfig(places[place+"/"]))
	r.call(name, "add", `100`)
	return name
}

// always notes steps that must give their answers at once, and again two hours later.
func (r *recorder) always(steps ...step) {
	r.Writes, r.Later = append(r.Writes, steps...), append(r.Later, steps...)
}

// becomes notes the statement that a group has when all work is done.
func (r *recorder) becomes(name string, want statement) {
	r.always(awaited(r.step(name, "statement", ``, string(encode(want)))))
}

// keyed calls a command with a key, and notes the release's result or error.
func (r *recorder) keyed(name, op, arg, key string) step {
	s := r.step(name, op, arg, ``)
	s.Key = key
	s = r.answered(s)
	r.always(s)
	return s
}

// post starts an effect, and returns what its witness must get.
func (r *recorder) post(name, witness string) (effect string) {
	r.call(name, "post", string(encode(letter{To: witness, Text: name})))
	await(r.t, func() error {
		s, err := r.node.GroupStatus(r.t.Context(), name)
		if s.Pending == nil || s.Pending.Effects != 1 {
			return errors.Join(err, fmt.Errorf("group %s waits for %+v", name, s.Pending))
		}
		effect = s.Pending.OldestEffects[0].ID + " " + name
		return nil
	})
	return effect
}

// accountScript leaves keys and a timer, and an effect unless that would keep the group in memory.
func accountScript(r *recorder, name string) (step, func()) {
	pad := ""
	if strings.HasPrefix(name, "file/") {
		pad = padding
	}
	r.call(name, "open", fmt.Sprintf("%q", pad))
	r.keyed(name, "add", `-5`, "refused") // it would succeed if it ran again
	reused := r.keyed(name, "add", `70`, "paid")
	reused.Arg, reused.Want, reused.Refused = json.RawMessage(`71`), nil, "key reused"
	r.always(reused)
	r.call(name, "remind", `"rung"`)
	if !strings.HasPrefix(name, "unloaded/") {
		witness := r.open(strings.Replace(name, "file/", "db/file/", 1)+"/witness", "account")
		r.becomes(witness, statement{Cents: 100, Effects: []string{r.post(name, witness)}})
	}
	return r.step(name, "add", `7`, ``), func() {
		const opening = "-1.77088743107612e+21 0.333333333333333333 2024-02-29T01:02:03.456789012Z ann"
		r.until(name, "statement", ``, string(encode(statement{Cents: 77, Padding: len(pad), Opening: opening})))
		r.read(name, "statement", ``)
		r.Writes = append(r.Writes, r.step(name, "add", `1`, `78`))
		r.Later = append(r.Later, awaited(r.step(name, "statement", ``,
			string(encode(statement{Cents: 78, Padding: len(pad), Opening: opening, Notes: []string{"rung"}})))))
	}
}

// leaveWork adds groups with messages, transactions and ends that are not finished.
func (r *recorder) leaveWork(prefix string) {
	for _, typ := range []string{"account", "ledger"} {
		r.leaveMessages(prefix+"messages/"+typ+"/", typ)
	}
	r.leaveTransactions(prefix + "transactions/")
	r.leaveLingering(prefix + "lingering" + unlisted)
}

func (r *recorder) leaveMessages(prefix, typ string) {
	send := func(from, op string, l letter) { r.call(from, op, string(encode(l))) }

	// The receiver has applied the first message, and the sender does not know it. Two more wait, one of them an Ask.
	sender, receiver := r.open(prefix+"sender", typ), r.open(prefix+"receiver", "account")
	send(sender, "tell", letter{To: receiver, Text: "first"})
	r.until(receiver, "statement", ``, `{"Notes":["first"]}`)
	send(sender, "tell", letter{To: receiver, Text: "held"})
	r.awaitHeld(protocol.RequestDeliver, receiver)
	send(sender, "ask", letter{To: receiver, Cents: 5})
	r.becomes(receiver, statement{Cents: 105, Notes: []string{"first", "held"}})
	r.becomes(sender, statement{Cents: 100, Notes: []string{receiver + " added 5: 105, refused false"}})

	// This message has yet to create its receiver.
	absent := prefix + "absent" + unlisted + "receiver"
	r.types[absent] = "account"
	send(sender, "tell", letter{To: absent, Text: "held"})
	r.awaitHeld(protocol.RequestDeliver, absent)
	r.becomes(absent, statement{Notes: []string{"held"}})
	delete(r.types, absent)

	// Two replies wait, an error and a result. The asker has finished its stream, and the other group has not heard that.
	asker, asked := r.open(prefix+"settled", typ), r.open(prefix+"asked", "account")
	send(asker, "ask", letter{To: asked, Cents: -101})
	send(asker, "ask", letter{To: asked, Cents: 1})
	r.until(asked, "balance", `{}`, `101`)
	r.awaitHeld(protocol.RequestDeliver, asker)
	r.becomes(asker, statement{Cents: 100, Notes: []string{asked + " added -101: 0, refused true", asked + " added 1: 101, refused false"}})
	r.becomes(asked, statement{Cents: 101})
}

// transfer opens accounts, and returns a transaction with a key that adds to them, and one that reads them.
func (r *recorder) transfer(prefix string, parts ...part) (write, read step) {
	write = step{Group: prefix, Op: "transaction", Key: "transfer", Await: true, NotInBackup: strings.HasPrefix(prefix, logPrefix)}
	read = write
	read.Key = ""
	for _, p := range parts {
		p.Group = r.open(prefix+p.Group, "account")
		write.Parts, read.Parts = append(write.Parts, p), append(read.Parts, part{Group: p.Group})
	}
	return write, read
}

// endsWhole notes that a transaction ends by itself, with all of its changes or none, and has them once after it is repeated.
func (r *recorder) endsWhole(write, read step, none, all string) {
	write.Want, read.Want = json.RawMessage(all), json.RawMessage(all)
	either := read
	either.Or = json.RawMessage(none)
	r.Writes = append(r.Writes, either)
	r.always(write, read)
}

func (r *recorder) leaveTransactions(prefix string) {
	// Both participants are locked, and the coordinator waits for a vote. The caller is gone.
	write, read := r.transfer(prefix+"undecided/", part{"a", -30}, part{"b unanswered", 10}, part{"c", 20})
	ctx, cancel := context.WithCancel(r.t.Context())
	go write.call(ctx, r.node)
	r.awaitHeld(protocol.RequestPrepare, write.Parts[1].Group)
	cancel()
	r.endsWhole(write, read, `[100,100,100]`, `[70,110,120]`)

	// The caller has the outcome, and one participant is still locked.
	for _, c := range []struct {
		name     string
		last     int
		balances string
	}{{"committed/", 20, `[70,110,120]`}, {"aborted/", -101, `[100,100,100]`}} {
		write, read = r.transfer(prefix+c.name, part{"a", -30}, part{"b unheard", 10}, part{"c", c.last})
		write, read.Want = r.answered(write), json.RawMessage(c.balances)
		r.awaitHeld(protocol.RequestResolve, write.Parts[1].Group)
		r.always(read, write, read)
	}
	r.leaveDirectTransactions(prefix + "direct/")
}

// leaveDirectTransactions leaves transactions of two objects. The last one decides, and the lock of the first one holds the caller's key.
func (r *recorder) leaveDirectTransactions(prefix string) {
	// The participant is locked, and the coordinator has stored nothing. The caller is gone.
	write, read := r.transfer(prefix+"undecided/", part{"a unanswered", -30}, part{"b", 30})
	ctx, cancel := context.WithCancel(r.t.Context())
	go write.call(ctx, r.node)
	r.awaitHeld(protocol.RequestPrepare, write.Parts[0].Group)
	cancel()
	r.endsWhole(write, read, `[100,100]`, `[70,130]`)

	// The decision has the outcome for the key, and the participant has not heard it.
	for _, c := range []struct {
		name     string
		last     int
		balances string
	}{{"committed/", 30, `[70,130]`}, {"failed/", -101, `[100,100]`}} {
		write, read = r.transfer(prefix+c.name, part{"a unheard", -30}, part{"b", c.last})
		write, read.Want = r.answered(write), json.RawMessage(c.balances)
		r.awaitHeld(protocol.RequestResolve, write.Parts[0].Group) // in the general protocol, the first object gets no such request
		r.always(read, write, read)
	}
}

// transferDuringBackup returns a function that makes two groups save their states for the backup that runs.
func (r *recorder) transferDuringBackup(prefix string) func() {
	write, read := r.transfer(prefix, part{"a", -30}, part{"b", 30})
	r.endsWhole(write, read, `[100,100]`, `[70,130]`)
	return func() {
		r.answered(write)
		r.until(write.Parts[1].Group, "balance", `{}`, `130`)
	}
}

func (r *recorder) leaveLingering(prefix string) {
	for _, typ := range []string{"account", "deposit", "ledger"} {
		name := r.open(prefix+typ, typ)
		closed := r.keyed(name, "close", ``, "closed")
		if typ == "account" { // the name begins anew, and keeps its key
			r.Writes = append(r.Writes, r.step(name, "balance", `{}`, `0`), r.step(name, "add", `1`, `1`), closed)
			r.Later = append(r.Later, r.step(name, "balance", `{}`, `1`))
		} else {
			gone := r.step(name, "balance", `{}`, ``)
			gone.Refused = "no group"
			r.always(gone)
		}

		// This one owes an effect and a message.
		name, witness := r.open(prefix+typ+" that owes", typ), r.open(strings.TrimSuffix(prefix, unlisted)+"/witness of "+typ, "account")
		r.becomes(witness, statement{Cents: 100, Notes: []string{"held"}, Effects: []string{r.post(name, witness)}})
		r.call(name, "tell", string(encode(letter{To: witness, Text: "held"})))
		r.keyed(name, "close", ``, "closed")
		r.awaitHeld(protocol.RequestDeliver, witness)
	}
}
