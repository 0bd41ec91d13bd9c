package group_test

import (
	"context"
	"errors"
	"fmt"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/group/grouptest"
)

func ExampleGlobalIndex() {
	type Player struct {
		Number int
		Email  string
		Goals  int
	}
	teams := group.DefineObject("team", func() *group.None { return new(group.None) }).OnDemand(group.OnDemand{})
	players := group.Table(teams, "players", func(p Player) int { return p.Number })
	byEmail := group.GlobalIndex(players, "email", func(p Player) string { return p.Email }).Unique()
	byGoals := group.GlobalIndex(players, "goals", func(p Player) int { return p.Goals })
	sign := group.CommandWithMeta(teams, "sign", func(m group.Meta, _ *group.None, p Player) (int, error) {
		return p.Number, players.In(m).Put(p)
	})

	ctx := context.Background()
	node := grouptest.NewFleet(t, teams) // in a program: a node of a fleet, or a client
	fmt.Println(sign.Call(ctx, node, "team/red", Player{9, "ann@example.com", 12}))
	fmt.Println(sign.Call(ctx, node, "team/blue", Player{7, "bob@example.com", 20}))

	// A unique index covers all teams.
	_, err := sign.Call(ctx, node, "team/blue", Player{10, "ann@example.com", 0})
	fmt.Println(errors.Is(err, group.ErrDuplicate))
	fmt.Println(byEmail.Get(ctx, node, "ann@example.com"))

	// Any other index may lag, except for the objects that a read includes.
	page, err := byGoals.Including("team/red", "team/blue").Reverse().Page(ctx, node, "", 10)
	fmt.Println(page.Rows, err)
	// Output:
	// 9 <nil>
	// 7 <nil>
	// true
	// {team/red {9 ann@example.com 12}} true <nil>
	// [{team/blue {7 bob@example.com 20}} {team/red {9 ann@example.com 12}}] <nil>
}
