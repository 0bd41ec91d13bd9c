package fleettest

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
)

// startWithStuckConsumer returns a fleet with one object, whose consumer always fails.
func startWithStuckConsumer(t *testing.T, replicas int, configs ...fleet.Config) *Fleet {
	d := group.DefineObject("feed", func() *int { return new(int) })
	posts := group.Stream[int](d, "posts")
	group.Consume(posts, "sink", func(context.Context, group.Caller, string, []group.Item[int]) error {
		return errors.New("the sink is down")
	})
	post := group.Command0WithMeta(d, "post", func(m group.Meta, _ *int) (int, error) {
		_, err := posts.In(m).Append(1)
		return 0, err
	})
	for i := range configs {
		configs[i].Types = []group.Type{d}
	}
	f := StartWith(t, configs...)
	err := f.Node(0).AddConsensusGroup(t.Context(), "feed", replicas, d)
	if err == nil {
		_, err = post.Call(t.Context(), f.Node(0), "feed")
	}
	if err != nil {
		t.Fatal(err)
	}
	awaitUnloaded(t, f, replicas)
	return f
}

func awaitUnloaded(t *testing.T, f *Fleet, replicas int) {
	t.Helper()
	for waited := 0; f.memberCounts().Unloaded < replicas; waited++ {
		if waited == 600 {
			t.Fatal("the object is never unloaded")
		}
		time.Sleep(time.Second)
	}
}

func TestTheLagOfAnUnloadedObjectIsReported(t *testing.T) {
	t.Parallel()
	Synctest(t, func(t *testing.T) {
		registry := prometheus.NewRegistry()
		startWithStuckConsumer(t, 1, fleet.Config{Registerer: registry})
		families, err := registry.Gather()
		gauges := make(map[string]float64)
		for _, family := range families {
			gauges[family.GetName()] = family.GetMetric()[0].GetGauge().GetValue()
		}
		items, age := gauges["raftfleet_consumer_lag_items"], gauges["raftfleet_consumer_lag_seconds"]
		if err != nil || items != 1 || age < 60 {
			t.Errorf("the lag is %v items and %v s: %v", items, age, err)
		}
	})
}

func TestARetrySkipsAnUnloadedLeaderWithoutAQuorum(t *testing.T) {
	t.Parallel()
	Synctest(t, func(t *testing.T) {
		f := startWithStuckConsumer(t, 2, fleet.Config{}, fleet.Config{}, fleet.Config{})
		status, err := f.Node(0).GroupStatus(t.Context(), "feed")
		if err != nil {
			t.Fatal(err)
		}
		leader := f.Leader("feed")
		awaitUnloaded(t, f, 2)
		for _, m := range status.Members {
			if m.Role != "leader" {
				f.Stop(int(m.Node[1] - '0'))
			}
		}
		time.Sleep(10 * time.Second)
		_, err = f.Node(leader).RetryEffects(t.Context(), view.EffectFilter{Type: "feed"})
		if err == nil || strings.Contains(err.Error(), "does not run") {
			t.Errorf("the error must be only about the node that is down: %v", err)
		}
	})
}
