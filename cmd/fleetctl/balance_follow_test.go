package main

import (
	"strings"
	"testing"
)

func TestFollowRulesAreListedAndSet(t *testing.T) {
	s := newStand(t)
	if out := s.ok("balance", "follow"); !strings.Contains(out, "logs/\toff\toperator") || !strings.Contains(out, "on\tprogram") {
		t.Errorf("%q", out)
	}
	if out := s.ok("balance", "follow", "on", "--type", "cart", "--prefix", "eu/"); out != "groups of type cart whose names begin with eu/ are led near their callers\n" {
		t.Errorf("%q", out)
	}
	s.asked("FollowRules", "SetFollowRule cart eu/ on")
}
