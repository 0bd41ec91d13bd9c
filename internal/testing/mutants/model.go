package mutants

import "fmt"

// inModel returns the arguments of "go test" with which package model searches with some features only. It stops at the first failure.
func inModel(target, features string) string {
	seeds := 150
	if target == "Grouptest" || target == "GrouptestTables" {
		seeds = 2000
	}
	return fmt.Sprintf("./internal/testing/model -run ^TestHazard234_%s$ -features %s -seeds %d", target, features, seeds)
}

// foundByModel returns a bug that has no other test than the model.
func foundByModel(name, file, old, new, target, features string) Mutant {
	search := inModel(target, features)
	return Mutant{Name: name, Hazard: 234, File: file, Old: old, New: new, Level: ByModel, Scope: search, CaughtBy: search}
}

// modelMutants are bugs that show only where features meet.
var modelMutants = []Mutant{
	foundByModel("key-keeps-a-refusal", "internal/state/rsm/keys/keys.go",
		"keyed && key == errortable.Stored", "keyed && key != errortable.Absence", "Grouptest", "keys,refusals"),
	foundByModel("key-answers-another-command", "internal/state/rsm/keys/keys.go",
		"if !first.IsOf(fingerprint) {", "if first.Fingerprint()[0] != fingerprint[0] {", "Grouptest", "keys"),
	foundByModel("own-keys-count-for-the-type", "internal/state/rsm/ledger/quota.go",
		"shared.Keys-own.Keys,", "shared.Keys,", "Grouptest", "keys,limits,transactions"),
	foundByModel("key-of-a-transaction-keeps-a-refusal", "internal/state/rsm/transaction/protocol.go",
		"return ran && errortable.KeyOf(err) == errortable.Stored",
		"return ran && errortable.KeyOf(err) != errortable.Absence",
		"Grouptest", "keys,refusals,transactions"),
	foundByModel("transaction-loses-the-identity-of-an-error", "internal/replica/coordinator/transact.go",
		"errorid.In(own)", "errorid.In(nil)", "Grouptest", "transactions,errors"),
	foundByModel("reply-loses-the-identity-of-an-error", "group/message.go",
		"if feature.ErrorIdentity.In(version) {", "if false {", "Grouptest", "asks,errors"),
	foundByModel("keys-end-with-their-group", "internal/state/rsm/life.go",
		"s.Ledger.OwesAnswers(s.Time) || ", "", "Grouptest", "keys,ending"),
	foundByModel("timer-outlives-a-group-that-lingers", "internal/state/rsm/life.go",
		"s.Timers = timers.Timers{} // a command", "_ = timers.Timers{} // a command", "Grouptest", "keys,ending,timers"),
	foundByModel("next-group-replaces-an-effect", "internal/state/rsm/life.go",
		"lifecycle.EndObject(&s.Effects, s.Rules)", "_ = s.Effects.Len()", "Grouptest", "keys,ending,effects"),
	foundByModel("reply-reaches-the-next-group", "internal/state/rsm/messages/asker.go",
		"baseOf(w) + w.Object", "baseOf(w)", "Grouptest", "asks,ending"),
	foundByModel("next-group-has-the-old-state", "internal/state/rsm/life.go",
		"s.Object = next", "_ = next", "Grouptest", "keys,ending"),
	foundByModel("watcher-misses-the-end-of-a-group-that-lingers", "internal/state/rsm/outbox.go",
		"c.out.Last = c.state.linger()", "_ = c.state.linger()", "Simulator", "keys,ending,watches"),
	foundByModel("group-that-lingers-is-listed", "internal/replica/coordinator/life.go",
		"if life == 0 {", "if life == 0 || s.Ledger.Dormant() {", "Simulator", "keys,ending"),
	foundByModel("refused-message-is-used-up", "internal/state/rsm/messages/serve.go",
		"key == errortable.Refusal {", "key == errortable.Refusal && r.ReplyTo != \"\" {", "Grouptest", "messages,refusals"),
	foundByModel("reply-has-an-error-although-the-command-was-applied", "internal/state/rsm/messages/serve.go",
		"command.Room = maxMessageCommand", "_ = command.Room", "Grouptest", "asks,results"),
	foundByModel("refusal-uses-a-try-of-a-timer", "internal/state/rsm/schedule/stage.go",
		"case errortable.IsRefusal(failure):", "case errortable.IsRefusal(failure) && t.Key == \"\":", "Grouptest",
		"timers,refusals,longwaits"),
	foundByModel("coordinator-commits-a-failed-transaction", "internal/state/rsm/transaction/protocol.go",
		"c.release(&l, !d.Outcome.Failed, at)", "c.release(&l, true, at)", "Grouptest", "transactions,errors"),
	foundByModel("participant-commits-a-failed-transaction", "internal/replica/coordinator/protocol.go",
		"d.Participants[i].Token = 0", "_ = d.Participants[i].Token", "Grouptest", "transactions,errors"),
	foundByModel("transaction-loses-its-messages", "internal/state/rsm/trial/outbox.go",
		"} else if t.holding {", "} else if t.holding && m.Reply != \"\" {", "Grouptest", "transactions,messages"),
	foundByModel("transaction-crosses-the-cut", "internal/state/rsm/backupcut/cut.go",
		"return number > c.Number() &&", "return number > c.Number() && kind == protocol.RequestDeliver &&", "Simulator", "transactions,restores"),
	foundByModel("client-repeats-a-transaction-without-a-key", "fleet/client/command.go",
		"k.request.Options.Key = key", "_ = key", "Client", "transactions,faults"),
}
