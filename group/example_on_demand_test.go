package group_test

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/group/grouptest"
)

// Lobby is the state of the lobby of a game. Each lobby is a group, which exists while somebody is in it.
type Lobby struct{ Users []string }

var (
	lobbies = group.DefineObject("lobby", func() *Lobby { return new(Lobby) }).
		OnDemand(group.OnDemand{Replicas: 3, RemoveAfter: 24 * time.Hour})

	join = group.Command(lobbies, "join", func(l *Lobby, user string) (int, error) {
		l.Users = append(l.Users, user)
		return len(l.Users), nil
	})

	leave = group.CommandWithMeta(lobbies, "leave", func(meta group.Meta, l *Lobby, user string) (int, error) {
		l.Users = slices.DeleteFunc(l.Users, func(u string) bool { return u == user })
		if len(l.Users) == 0 {
			group.End(meta)
		}
		return len(l.Users), nil
	})

	users = group.Query0(lobbies, "users", func(l *Lobby) ([]string, error) { return l.Users, nil })
)

func ExampleDefinition_OnDemand() {
	ctx := context.Background()
	node := grouptest.NewFleet(t, lobbies) // in a program: a node of a fleet

	fmt.Println(users.Call(ctx, node, "lobby/42"))        // there is no group, and the query creates none
	fmt.Println(join.Call(ctx, node, "lobby/42", "eve"))  // creates the group
	fmt.Println(leave.Call(ctx, node, "lobby/42", "eve")) // ends it
	fmt.Println(join.Call(ctx, node, "lobby/42", "bob"))  // creates another one
	fmt.Println(users.Call(ctx, node, "lobby/42"))
	// Output:
	// [] <nil>
	// 1 <nil>
	// 0 <nil>
	// 1 <nil>
	// [bob] <nil>
}
