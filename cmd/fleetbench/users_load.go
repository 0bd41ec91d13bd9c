package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/group"
)

// userMix says how many of 20 calls in the load mix are of each of the other loads.
var userMix = map[string]int{
	"read": 9, "login": 1, "update": 3, "keyed": 2, "timer": 2, "row": 1, "effect": 1, "transfer": 1,
}

// sharesOf returns the kinds of calls that a load makes, with their weights.
func sharesOf(load string) map[string]int {
	if load == "mix" {
		return userMix
	}
	return map[string]int{load: 1}
}

// A span has the values that a counter may have. A call that failed may have been applied, so it widens the span.
type span struct{ low, high atomic.Int64 }

// add notes a call that changes the counter, and that has ended with err.
func (s *span) add(change int64, err error) {
	if err == nil || change < 0 {
		s.low.Add(change)
	}
	if err == nil || change > 0 {
		s.high.Add(change)
	}
}

func (s *span) has(value int64) bool { return s.low.Load() <= value && value <= s.high.Load() }
func (s *span) String() string       { return fmt.Sprintf("%d to %d", s.low.Load(), s.high.Load()) }

// A userModel is what the callers know about one user.
type userModel struct{ visits, mails, cents span }

// compare returns an error if the calls cannot have led to this state.
func (m *userModel) compare(id int, u userState) error {
	if u.Email == userEmail(id) && m.visits.has(u.Visits) && m.mails.has(u.Mails) && m.cents.has(u.Cents) {
		return nil
	}
	return fmt.Errorf("%s has the address %q, %d visits, %d mails and %d cents, but should have %q, %s, %s and %s",
		userName(id), u.Email, u.Visits, u.Mails, u.Cents, userEmail(id), &m.visits, &m.mails, &m.cents)
}

// userCalls calls users, and keeps a model of each.
type userCalls struct {
	remote group.Caller
	models []userModel           // by id
	wrong  atomic.Pointer[error] // the first wrong answer
}

// of returns a function that makes one call of a load to a random user.
func (u *userCalls) of(load string) func(context.Context, string) error {
	var kinds []string
	for kind, weight := range sharesOf(load) {
		for range weight {
			kinds = append(kinds, kind)
		}
	}
	return func(ctx context.Context, _ string) error {
		return u.call(ctx, kinds[rand.N(len(kinds))], rand.N(len(u.models)))
	}
}

func (u *userCalls) call(ctx context.Context, kind string, id int) (err error) {
	name, model := userName(id), &u.models[id]
	switch kind {
	case "read":
		return onlyError(userRead.Call(ctx, u.remote, name))
	case "login":
		return u.logIn(ctx, id)
	case "transfer":
		return u.transfer(ctx, id)
	case "update":
		_, err = userVisit.Call(ctx, u.remote, name)
	case "keyed":
		_, err = userVisit.Call(ctx, u.remote, name, group.WithKey(strconv.FormatUint(rand.Uint64(), 36)))
	case "timer":
		_, err = userTouch.Call(ctx, u.remote, name)
	case "row":
		_, err = userRecord.Call(ctx, u.remote, name, eventText)
	case "effect":
		_, err = userNotify.Call(ctx, u.remote, name)
		model.mails.add(1, err)
	}
	model.visits.add(1, err)
	return err
}

func (u *userCalls) logIn(ctx context.Context, id int) error {
	_, found, err := usersByEmail.Get(ctx, u.remote, userEmail(id))
	if err != nil || found {
		return err
	}
	missing := fmt.Errorf("the index lacks %s, the address of %s", userEmail(id), userName(id))
	u.wrong.CompareAndSwap(nil, &missing)
	return missing
}

func (u *userCalls) transfer(ctx context.Context, from int) error {
	to := (from + 1 + rand.N(len(u.models)-1)) % len(u.models)
	err := group.Transact(ctx, u.remote, userPay.On(userName(from), -1), userPay.On(userName(to), 1))
	u.models[from].cents.add(-1, err)
	u.models[to].cents.add(1, err)
	return err
}

// sampledUsers is how many users are compared with their models.
const sampledUsers = 3000

// verify compares random users with their models, and returns how many. It waits for effects that are still running.
func (u *userCalls) verify(ctx context.Context) (int, error) {
	if wrong := u.wrong.Load(); wrong != nil {
		return 0, *wrong
	}
	ids := rand.Perm(len(u.models))[:min(len(u.models), sampledUsers)]
	return len(ids), forEach(len(ids), func(i int) error {
		return retry(ctx, func() error {
			state, err := userRead.Call(ctx, u.remote, userName(ids[i]))
			if err != nil {
				return err
			}
			return u.models[ids[i]].compare(ids[i], state)
		})
	})
}

// retry repeats an attempt until it succeeds. After a minute, or when ctx ends, it returns the last error.
func retry(ctx context.Context, attempt func() error) error {
	for began := time.Now(); ; {
		err := attempt()
		if err == nil || time.Since(began) > time.Minute {
			return err
		}
		if ended := sleep(ctx, 100*time.Millisecond); ended != nil {
			return fmt.Errorf("%w: %w", ended, err)
		}
	}
}
