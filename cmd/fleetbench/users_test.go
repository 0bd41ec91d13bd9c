package main

import (
	"errors"
	"testing"
)

// The command also fails if a user differs from the acknowledged calls.
func TestUsers(t *testing.T) {
	t.Parallel()
	r := bench(t, "users", "--users", "30", "--memory", "0", "--clients", "4", "--warm", "1", "--loads", "mix",
		"--warmup", "0s", "--duration", "200ms", "--kill", "--down", "0s")
	for _, name := range []string{"signup", "mix"} {
		positive(t, r["loads"].(map[string]any)[name].(map[string]any), "ops_per_s", "p99_ms", "cpu_us")
	}
	positive(t, r["kill"].(map[string]any), "ready_s")
	positive(t, r, "verified")
}

func TestAUserIsComparedWithTheAcknowledgedCalls(t *testing.T) {
	var model userModel
	timeout := errors.New("timeout")
	model.visits.add(1, nil)
	model.visits.add(1, timeout)
	model.cents.add(-1, timeout)
	email := userEmail(7)
	for _, c := range []struct {
		name     string
		state    userState
		possible bool
	}{
		{"no failed call was applied", userState{Email: email, Visits: 1}, true},
		{"all were applied", userState{Email: email, Visits: 2, Cents: -1}, true},
		{"a visit was lost", userState{Email: email}, false},
		{"a visit was applied twice", userState{Email: email, Visits: 3}, false},
		{"a mail that nobody sent", userState{Email: email, Visits: 1, Mails: 1}, false},
		{"money that nobody paid", userState{Email: email, Visits: 1, Cents: 1}, false},
		{"another user", userState{Email: userEmail(8), Visits: 1}, false},
	} {
		if err := model.compare(7, c.state); (err == nil) != c.possible {
			t.Errorf("%s: %v", c.name, err)
		}
	}
}
