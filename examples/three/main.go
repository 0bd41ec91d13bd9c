// Three runs a fleet of three nodes in one process until it is interrupted.
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"os"
	"os/signal"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/group"
)

type Counter struct{ Value int64 }

var counters = group.DefineObject("counter", func() *Counter { return new(Counter) })

var add = group.Command(counters, "add", func(c *Counter, n int64) (int64, error) {
	c.Value += n
	return c.Value, nil
})

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := run(ctx, os.Stdout); err != nil && ctx.Err() == nil {
		log.Fatal(err)
	}
}

// run starts three nodes, and adds 1 to the group "orders" each second, through
// another node each time.
func run(ctx context.Context, out io.Writer) error {
	var nodes []*fleet.Node
	var join []string
	for _, name := range []string{"a", "b", "c"} {
		node, err := fleet.Activate(ctx, "zone-"+name, fleet.Config{
			Name:     name,
			InMemory: true, // a real node has a DataDir
			Local:    true, // short timeouts, since all nodes share a machine
			Join:     join,
			Types:    []group.Type{counters},
		})
		if err != nil {
			return err
		}
		defer node.Close()
		nodes, join = append(nodes, node), append(join, node.GossipAddr())
	}
	if err := nodes[0].AddConsensusGroup(ctx, "orders", 3, counters); err != nil {
		return err
	}
	for i := 0; ; i++ {
		node := nodes[i%len(nodes)]
		total, err := add.Call(ctx, node, "orders", 1)
		if err != nil {
			return err
		}
		fmt.Fprintf(out, "orders: %d (asked node %s)\n", total, node.Name())
		select {
		case <-time.After(time.Second):
		case <-ctx.Done():
			return nil
		}
	}
}
