package offline

import (
	"errors"
	"net"
	"slices"
	"testing"
)

func TestTheResolverKnowsNoName(t *testing.T) {
	ReplaceResolver()
	_, err := net.DefaultResolver.LookupIPAddr(t.Context(), "nowhere.invalid")
	if dns, ok := errors.AsType[*net.DNSError](err); !ok || !dns.IsNotFound {
		t.Errorf("want that the name is not found, have %v", err)
	}
}

func TestAnIsolatedTestHasLoopbackAndNothingElse(t *testing.T) {
	if !Isolated(t) {
		return
	}
	if addrs, err := net.InterfaceAddrs(); err != nil || slices.ContainsFunc(addrs, isBeyondLoopback) {
		t.Fatal(addrs, err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	conn, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	conn.Close()
}
