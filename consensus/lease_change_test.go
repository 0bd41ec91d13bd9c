package consensus

import (
	"errors"
	"math/rand"
	"testing"
)

// changeLease calls ChangeLease, and keeps the settings for the next start as its caller must.
func (c *cluster) changeLease(n *testNode, leaseTicks, electionTicks int) (wait int64) {
	cfg := n.cfg
	cfg.LeaseNanos, cfg.ElectionTicks, cfg.TickNanos = int64(leaseTicks)*testTick, electionTicks, testTick
	wait, err := n.core.ChangeLease(cfg, c.now)
	if err != nil {
		c.fail("member %d: %v", n.id, err)
	}
	if wait == 0 {
		n.cfg, n.heard = cfg, 0
	}
	return wait
}

func TestHazard370_LeasesChangeOneMemberAtATime(t *testing.T) {
	playStory(t, "hazard_370_lease_on")
	playStory(t, "hazard_370_lease_off")
	playStory(t, "hazard_370_lease_timeouts")
}

// Each member gets other settings at random, and no two need ever agree.
func TestHazard370_PromisesHoldWhateverTheSettings(t *testing.T) {
	settings := [][2]int{{0, 10}, {0, 5}, {8, 10}, {8, 10}, {3, 5}, {18, 20}}
	for seed := range int64(*randomSeeds) {
		c, draw := newCluster(seed), rand.New(rand.NewSource(seed))
		wanted := map[MemberID][2]int{}
		c.beforeStep = func() {
			n := c.nodes[c.ids[draw.Intn(len(c.ids))]]
			if !c.runs(n) {
				return
			}
			n.cfg.TickNanos, n.core.cfg.TickNanos = testTick, testTick
			if _, has := wanted[n.id]; !has || draw.Intn(60) == 0 {
				wanted[n.id] = settings[draw.Intn(len(settings))]
			}
			c.changeLease(n, wanted[n.id][0], wanted[n.id][1])
		}
		if c.run(3000); c.failure != nil {
			t.Fatalf("seed %d: %v", seed, c.failure)
		}
	}
}

func TestALeaseChangesOnlyWithAClock(t *testing.T) {
	s := newSolo(t, Config{LeaseNanos: 8}, voters(1, 2, 3))
	off := s.cfg
	off.LeaseNanos = 0
	if _, err := s.ChangeLease(off, 1); !errors.Is(err, ErrInvalidConfig) || s.PromiseTicks() == 0 {
		t.Errorf("a member that cannot tell when its promises end gives them up: %v", err)
	}
}
