// Limiter allows each tenant ten calls a second, counted over all processes of the service. Each tenant has a group of its
// own, which begins with its first call and ends when the tenant was not seen for an hour.
package main

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/group"
)

const (
	perSecond = 10
	burst     = 20
)

// Bucket holds what a tenant may still use: a token for each call. Tokens come back with time.
type Bucket struct {
	Tokens float64
	Filled time.Time
}

var tenants = group.DefineObject("tenant", func() *Bucket { return &Bucket{Tokens: burst} }).
	OnDemand(group.OnDemand{RemoveAfter: time.Hour})

// allow takes one token, if there is one.
var allow = group.Command0WithMeta(tenants, "allow", func(m group.Meta, b *Bucket) (bool, error) {
	if !b.Filled.IsZero() {
		b.Tokens = min(burst, b.Tokens+m.Now().Sub(b.Filled).Seconds()*perSecond)
	}
	b.Filled = m.Now()
	if b.Tokens < 1 {
		return false, nil
	}
	b.Tokens--
	return true, nil
})

func main() {
	if err := run(context.Background()); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context) error {
	node, err := fleet.Activate(ctx, "home", fleet.Config{InMemory: true, Local: true, Types: []group.Type{tenants}})
	if err != nil {
		return err
	}
	defer node.Close()
	for _, tenant := range []string{"acme", "umbrella"} {
		allowed := 0
		for range 100 {
			ok, err := allow.Call(ctx, node, "tenant/"+tenant)
			if err != nil {
				return err
			}
			if ok {
				allowed++
			}
		}
		fmt.Printf("%s: %d of 100 calls allowed\n", tenant, allowed)
	}
	return nil
}
