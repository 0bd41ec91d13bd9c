package harness

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet/client"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/daemon/localfleet"
	"github.com/raftfleet/raftfleet/internal/daemon/ports"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
	"github.com/raftfleet/raftfleet/internal/testing/releases"
	"github.com/raftfleet/raftfleet/internal/testing/releases/club"
)

// Transaction functions on the nodes and clients of both releases compete for the keys of a unique index, while the
// nodes are killed and upgraded. Each key has one winner, and each function is applied whole and once.
func TestFunctionsAndUniqueKeysThroughAnUpgrade(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	const source = "./internal/testing/releases/club"
	all, today := releases.All(t), build(t, "internal/testing/releases/club/clubnode")
	old := all[len(all)-1].Build(t, source+"/clubnode", source)
	c := &contest{t: t, web: map[string]string{}, clubs: map[string]club.Club{}}
	f := New(t, localfleet.Config{Binary: old, Zones: 3, NodeFlags: func(n *localfleet.Node) ([]string, error) {
		c.web[n.Name] = ports.ForTest(t)
		return []string{"--http", c.web[n.Name]}, nil
	}})
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	c.nodes = f.Nodes()
	c.round(ctx, func() {})
	for _, step := range []struct {
		node   int
		binary string
	}{{0, today}, {1, today}, {0, old}, {0, today}, {2, today}} {
		n := c.nodes[step.node]
		c.round(ctx, func() {
			time.Sleep(10 * time.Millisecond) // so that the kill is likely to meet a commit
			n.Kill()
			n.Binary = step.binary
			must(t, n.Restart(ctx))
		})
		c.healthyRounds(ctx)
	}
	await(t, ctx, f, "the cluster version to rise", func(s view.Status) error {
		if s.ClusterVersion != feature.Newest {
			return fmt.Errorf("it is %d", s.ClusterVersion)
		}
		return nil
	})
	c.healthyRounds(ctx)
	c.audit(ctx, adminAddresses(f))
}

// A contest lets all nodes try to enroll the same member in different clubs, round after round.
type contest struct {
	t       *testing.T
	nodes   []*localfleet.Node
	web     map[string]string // the HTTP address of each node
	winners []club.Enrollment // of each round
	clubs   map[string]club.Club
}

// healthyRounds runs one round of each kind: with or without a lookup, and on nodes or through clients.
func (c *contest) healthyRounds(ctx context.Context) {
	for range 4 {
		c.round(ctx, func() {})
	}
	c.enrollAtOwnersExpense(ctx)
}

// enrollAtOwnersExpense repeats the last member in other clubs. Each transaction finds the key in an object that it has
// locked itself.
func (c *contest) enrollAtOwnersExpense(ctx context.Context) {
	last := c.winners[len(c.winners)-1]
	for _, n := range c.nodes {
		for _, name := range []string{"club/3", "club/4"} {
			e := club.Enrollment{Key: last.Key + n.Name + name, Payer: last.Club, Club: name, Member: last.Member, Blind: true}
			if added, err := enrollPersistently(ctx, "http://"+c.web[n.Name], e); added || err != nil {
				c.t.Fatalf("a duplicate is added: %t, %v", added, err)
			}
		}
	}
}

func (c *contest) round(ctx context.Context, meanwhile func()) {
	const clubs = 5
	number := len(c.winners)
	won, errs := make(chan club.Enrollment, len(c.nodes)), make([]error, len(c.nodes))
	var calls sync.WaitGroup
	for i, n := range c.nodes {
		e := club.Enrollment{
			Key: fmt.Sprint(number, "/", i), Payer: fmt.Sprint("club/", (number+i+2)%clubs),
			Club:   fmt.Sprint("club/", (number+i)%clubs),
			Member: club.Member{Email: fmt.Sprint(number, "@example.com"), City: n.Name}, Blind: number%2 == 1,
		}
		url := "http://" + c.web[n.Name]
		if number%4 >= 2 {
			url += "?via=" + c.nodes[(i+1)%len(c.nodes)].AdminAddr
		}
		calls.Go(func() {
			var added bool
			if added, errs[i] = enrollPersistently(ctx, url, e); added {
				won <- e
			}
		})
	}
	meanwhile()
	calls.Wait()
	if err := errors.Join(errs...); err != nil || len(won) != 1 {
		c.t.Fatalf("round %d has %d winners: %v", number, len(won), err)
	}
	e := <-won
	payer, joined := c.clubs[e.Payer], c.clubs[e.Club]
	c.clubs[e.Payer] = club.Club{Cents: payer.Cents - 1, Members: payer.Members}
	c.clubs[e.Club] = club.Club{Cents: joined.Cents + 1, Members: joined.Members + 1}
	c.winners = append(c.winners, e)
}

// enrollPersistently repeats an enrollment on one node until that answers it.
func enrollPersistently(ctx context.Context, url string, e club.Enrollment) (bool, error) {
	for {
		added, err := enroll(ctx, url, e)
		if err == nil {
			return added, nil
		}
		if localfleet.Sleep(ctx, localfleet.Poll); ctx.Err() != nil {
			return false, fmt.Errorf("%+v at %s: %w", e, url, err)
		}
	}
}

func enroll(ctx context.Context, url string, e club.Enrollment) (bool, error) {
	body, err := json.Marshal(e)
	if err != nil {
		return false, err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(body))
	if err != nil {
		return false, err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return false, err
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		return false, errors.Join(err, errors.New(string(answer)))
	}
	return strconv.ParseBool(string(answer))
}

func (c *contest) audit(ctx context.Context, addresses []string) {
	caller, err := client.New(client.Config{Addresses: addresses})
	must(c.t, err)
	defer caller.Close()
	for _, e := range c.winners {
		if hit, _, err := club.First.ByEmail.Get(ctx, caller, e.Member.Email); err != nil || hit.Object != e.Club ||
			hit.Row != e.Member {
			c.t.Errorf("%+v has won, and the index finds %+v, %v", e, hit, err)
		}
		if added, err := club.First.Enroll(ctx, caller, e); err != nil || !added {
			c.t.Errorf("repeating %+v gives %t, %v", e, added, err)
		}
	}
	for name, want := range c.clubs {
		if got, err := club.First.Read.Call(ctx, caller, name, group.None{}); err != nil || got != want {
			c.t.Errorf("%s is %+v, %v; want %+v", name, got, err, want)
		}
	}
}
