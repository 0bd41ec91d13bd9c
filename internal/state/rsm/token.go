package rsm

import (
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// The name of a caller's token is the Name of its RequestCommand or RequestBegin. Release 3 ignores that, so nodes send it under all rules, and no
// command that runs under AnswerRules lacks it. It is no part of the fingerprint of a key.

// TokenName implements outbox.Authenticated.
func (t *trial) TokenName() string { return t.token }

// tokenRunner is the runner and the outbox of a state machine's command that came with a token.
type tokenRunner struct {
	*machineRunner
	token string
}

// TokenName implements outbox.Authenticated.
func (m *tokenRunner) TokenName() string { return m.token }

func (m *tokenRunner) runCommand(command []byte) ([]byte, bool, error) {
	meta := withCommand(*m.currentMeta(), typedef.Command{Outbox: m})
	m.failed = m.runWith(&meta, m, command)
	return m.out.Result, false, m.out.Err
}

// runFor is run for the caller with a token, whose name may be empty.
func (c *clerk) runFor(token string, command []byte) (result []byte, refused bool, err error) {
	if c.object != nil {
		if c.object.token = token; c.recorder != nil {
			c.recorder.label.Token = token
		}
		defer func() { c.object.token = "" }()
	} else if token != "" {
		c.runner = &tokenRunner{c.runner.(*machineRunner), token}
	}
	return c.run(command)
}

// tryStep is try for a command of a transaction.
func (e *evaluator) tryStep(step typedef.Step) ([]byte, error) {
	e.token = step.Token
	defer func() { e.token = "" }()
	return e.try(step.Body)
}

// withToken gives the decoded steps of a RequestBegin the name of its token, and returns them encoded. The caller has encoded the steps, so a name in them
// does not count.
func withToken(steps typedef.Steps, r *Request) []byte {
	changed := false
	for i := range steps {
		if steps[i].Token != r.Name {
			steps[i].Token, changed = r.Name, true
		}
	}
	if !changed {
		return r.Body
	}
	return typedef.StepsFormat.Append(nil, steps)
}
