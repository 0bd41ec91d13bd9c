package attempts

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
)

var (
	safeguardNames = strings.Fields("OwnID GivenID ClientID Key Harmless")
	stateNames     = strings.Fields("Clear Sending InDoubt AskingFormer Withdrawing Over")
	eventNames     = strings.Fields(`- Sent Answered AnsweredWithoutKey Withdrawn NoAnswer Failed RefusedForNow Refused
		RefusedForGood SessionExpired GroupEnded GroupLingers NoGroup OtherGroup DeadlinePassed`)
	stepNames = strings.Fields(`- Wait Retry Renew Create Wake AskFormer Withdraw
		Answer NotProposed Final HandBack Unknown`)
)

// TestScripts plays the stories in testdata. Each begins a command with a safeguard, and perhaps the words "creates"
// and "resumes". It then prints the step and the state after each event.
func TestScripts(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			c := Begin(Plan{
				Safeguard: Safeguard(numberOf(t, safeguardNames, d.Cmd)), Creates: d.HasArg("creates"),
				Resumes: d.HasArg("resumes"),
			})
			var out strings.Builder
			for name := range strings.FieldsSeq(d.Input) {
				step := play(t, &c, name)
				if step.IsOutcome() {
					fmt.Fprintf(&out, "%s: return %s\n", name, stepNames[step])
				} else {
					fmt.Fprintf(&out, "%s: %s (%s)\n", name, stepNames[step], stateNames[c.State()])
				}
			}
			return out.String()
		})
	})
}

func play(t *testing.T, c *Command, event string) Step {
	count, dropped := strings.CutPrefix(event, "Dropped=")
	if !dropped {
		return c.On(Event(numberOf(t, eventNames, event)))
	}
	copies, err := strconv.Atoi(count)
	if err != nil {
		t.Fatal(err)
	}
	return c.OnDropped(copies)
}

func numberOf(t *testing.T, names []string, name string) int {
	n := slices.Index(names, name)
	if n < 0 {
		t.Fatalf("%q is none of %s", name, names)
	}
	return n
}
