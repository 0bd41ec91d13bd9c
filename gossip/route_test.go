package gossip

import (
	"net/netip"
	"slices"
	"testing"
)

func TestANodeKeepsTheAddressThatItHasChosen(t *testing.T) {
	lan, vpn := netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.8.0.1")
	docker := netip.MustParseAddr("172.17.0.1")
	for name, c := range map[string]struct {
		all        []candidate
		used, want netip.Addr
	}{
		"at first":        {[]candidate{{docker, onLocalBridge}, {lan, publicElsewhere}}, netip.Addr{}, lan},
		"a new route":     {[]candidate{{vpn, privateByDefault}, {lan, privateElsewhere}}, lan, lan},
		"a guess":         {[]candidate{{vpn, privateByDefault}, {lan, publicToSeed}}, vpn, lan},
		"a VPN":           {[]candidate{{vpn, privateToSeed}, {lan, privateElsewhere}}, lan, lan},
		"a temporary one": {[]candidate{{vpn, privateToSeed}, {lan, listedAsSeed}}, vpn, lan},
		"a late name":     {[]candidate{{vpn, privateToSeed}, {lan, listedAsSeed}}, vpn, lan},
		"it is gone":      {[]candidate{{docker, onLocalBridge}, {vpn, privateByDefault}}, lan, vpn},
		"the last resort": {[]candidate{{docker, onLocalBridge}, {lan, privateByDefault}}, docker, lan},
		"no better one":   {[]candidate{{vpn, onLocalBridge}, {docker, onLocalBridge}}, docker, docker},
	} {
		if got := choose(c.all, c.used, name == "a VPN" || name == "a late name").ip; got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

func TestTheOtherFamilyOfANameIsLeftOutOnlyIfItAddsNoMachine(t *testing.T) {
	const a4, b4, a6, b6 = "10.0.0.1:1", "10.0.0.2:1", "[fd00::1]:1", "[fd00::2]:1"
	for _, c := range []struct{ addrs, living, want []string }{
		{[]string{a4, b4, a6, b6}, []string{a4}, []string{a4, b4}},
		{[]string{a4, b4, a6, b6}, []string{a6}, []string{a6, b6}},
		{[]string{a4, a6, b6}, []string{a4}, []string{a4, a6, b6}},
		{[]string{a4, b4, a6, b6}, []string{a4, b6}, []string{a4, b4, a6, b6}},
		{[]string{a4, a6}, nil, []string{a4, a6}},
	} {
		living := make(map[string]bool)
		for _, addr := range c.living {
			living[addr] = true
		}
		if got := ofOneFamily(c.addrs, living); !slices.Equal(got, c.want) {
			t.Errorf("%v with %v alive: got %v", c.addrs, c.living, got)
		}
	}
}
