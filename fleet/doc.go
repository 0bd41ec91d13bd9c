// Package fleet runs a node of a fleet. A fleet is a set of processes that host many small Raft groups, and decide
// which nodes hold the members of each group.
//
// A program defines types with package group, and lists them in [Config].Types. [Activate] starts a node, and joins a
// fleet or creates one. [Node.AddConsensusGroup] adds a group of a type. After that, any node takes commands and
// queries for the group, wherever its members are.
//
// This program runs three nodes until it is interrupted:
//
//	type Counter struct{ Value int64 }
//
//	var counters = group.DefineObject("counter", func() *Counter { return new(Counter) })
//
//	var add = group.Command(counters, "add", func(c *Counter, n int64) (int64, error) {
//		c.Value += n
//		return c.Value, nil
//	})
//
//	func main() {
//		ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
//		defer stop()
//		if err := run(ctx, os.Stdout); err != nil && ctx.Err() == nil {
//			log.Fatal(err)
//		}
//	}
//
//	// run starts three nodes, and adds 1 to the group "orders" each second, through
//	// another node each time.
//	func run(ctx context.Context, out io.Writer) error {
//		var nodes []*fleet.Node
//		var join []string
//		for _, name := range []string{"a", "b", "c"} {
//			node, err := fleet.Activate(ctx, "zone-"+name, fleet.Config{
//				Name:     name,
//				InMemory: true, // a real node has a DataDir
//				Local:    true, // short timeouts, since all nodes share a machine
//				Join:     join,
//				Types:    []group.Type{counters},
//			})
//			if err != nil {
//				return err
//			}
//			defer node.Close()
//			nodes, join = append(nodes, node), append(join, node.GossipAddr())
//		}
//		if err := nodes[0].AddConsensusGroup(ctx, "orders", 3, counters); err != nil {
//			return err
//		}
//		for i := 0; ; i++ {
//			node := nodes[i%len(nodes)]
//			total, err := add.Call(ctx, node, "orders", 1)
//			if err != nil {
//				return err
//			}
//			fmt.Fprintf(out, "orders: %d (asked node %s)\n", total, node.Name())
//			select {
//			case <-time.After(time.Second):
//			case <-ctx.Done():
//				return nil
//			}
//		}
//	}
//
// [Node.Close] stops a node. Its members stay in the data folder and continue when the node starts again.
// [Node.Deactivate] and [Node.Shutdown] first move them to other nodes.
//
// All methods of a Node are safe for concurrent use. A call ends with its context or, without a deadline, after
// Config.CallTimeout. When a command fails, [OutcomeOf] tells whether it may have been applied.
package fleet
