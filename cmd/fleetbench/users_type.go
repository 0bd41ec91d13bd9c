package main

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// A userState has about 300 bytes.
type userState struct {
	Email, Profile       string
	Visits, Mails, Cents int64
}

// A userEvent is a row in a user's table.
type userEvent struct {
	Number int64
	Text   string
}

var profileText, eventText = strings.Repeat("p", 240), strings.Repeat("e", 80)

// A scattering maps the ids of users to distinct numbers of eight digits, so that new names and addresses do not arrive
// in order. It has no factor in common with 90 million.
type scattering int64

const nameScattering, emailScattering scattering = 55_623_059, 37_279_223

func (s scattering) of(id int) int64 { return 10_000_000 + int64(id)*int64(s)%90_000_000 }

// expression computes the same number from a variable of pgbench.
func (s scattering) expression(variable string) string {
	return fmt.Sprintf("10000000 + :%s * %d %% 90000000", variable, s)
}

func userName(id int) string  { return fmt.Sprintf("user/%d", nameScattering.of(id)) }
func userEmail(id int) string { return fmt.Sprintf("%d@example.com", emailScattering.of(id)) }

var (
	usersType = group.DefineObject("user", func() *userState { return new(userState) }).
			OnDemand(group.OnDemand{MaxGroups: catalog.MaxGroups})
	userEvents   = group.Table(usersType, "events", func(e userEvent) int64 { return e.Number })
	usersByEmail = group.GlobalStateIndex(usersType, "email", func(u userState) string { return u.Email }).
			Unique().
			Where(func(u userState) bool { return u.Email != "" })

	userSignUp = group.Command(usersType, "signUp", func(u *userState, email string) (group.None, error) {
		u.Email, u.Profile = email, profileText
		return group.None{}, nil
	}).Creates()
	userRead  = group.Query0(usersType, "read", func(u *userState) (userState, error) { return *u, nil })
	userVisit = group.Command0(usersType, "visit", func(u *userState) (int64, error) {
		u.Visits++
		return u.Visits, nil
	})
	userExpire = group.Command0(usersType, "expire", func(*userState) (group.None, error) { return group.None{}, nil })
	userTouch  = group.Command0WithMeta(usersType, "touch", func(m group.Meta, u *userState) (group.None, error) {
		u.Visits++
		return group.None{}, userExpire.Schedule(m, "session", m.Now().Add(time.Hour))
	})
	userRecord = group.CommandWithMeta(usersType, "record",
		func(m group.Meta, u *userState, text string) (group.None, error) {
			u.Visits++
			return group.None{}, userEvents.In(m).Insert(userEvent{u.Visits, text})
		})
	userPay = group.Command(usersType, "pay", func(u *userState, cents int64) (group.None, error) {
		u.Cents += cents
		return group.None{}, nil
	})
	userMailed = group.Command0(usersType, "mailed", func(u *userState) (group.None, error) {
		u.Mails++
		return group.None{}, nil
	})
	userMail = group.Effect(usersType, "mail", func(context.Context, group.Caller, string, string) error {
		return userMailed.Finish()
	})
	userNotify = group.Command0WithMeta(usersType, "notify", func(m group.Meta, u *userState) (group.None, error) {
		u.Visits++
		return group.None{}, userMail.Do(m, strconv.FormatInt(u.Visits, 10), u.Email)
	})
)
