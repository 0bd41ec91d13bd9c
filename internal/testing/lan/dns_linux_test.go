package lan

import (
	"net"
	"net/netip"
	"strings"
	"sync"
	"testing"

	"golang.org/x/net/dns/dnsmessage"
)

type behavior int

const (
	answers behavior = iota
	silent
	fails
)

// nameServers share their names.
type nameServers struct {
	mu        sync.Mutex
	names     map[string][]string
	behaviors [2]behavior
}

func startNameServers(t *testing.T, ips ...string) *nameServers {
	s := &nameServers{names: make(map[string][]string)}
	for i, ip := range ips {
		conn, err := net.ListenPacket("udp", ip+":53")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		go s.serve(i, conn)
	}
	return s
}

func (s *nameServers) set(name string, ips ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.names[name] = ips
}

func (s *nameServers) behave(first, second behavior) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.behaviors = [2]behavior{first, second}
}

func (s *nameServers) serve(server int, conn net.PacketConn) {
	for packet := make([]byte, 2048); ; {
		n, from, err := conn.ReadFrom(packet)
		if err != nil {
			return
		}
		var m dnsmessage.Message
		if m.Unpack(packet[:n]) != nil || len(m.Questions) != 1 || !s.answer(server, &m) {
			continue
		}
		if answer, err := m.Pack(); err == nil {
			_, _ = conn.WriteTo(answer, from) // the resolver asks again
		}
	}
}

// answer turns a question into its answer, or returns false.
func (s *nameServers) answer(server int, m *dnsmessage.Message) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	q := m.Questions[0]
	ips, known := s.names[strings.TrimSuffix(q.Name.String(), ".")]
	m.Response, m.Authoritative, m.RecursionAvailable, m.Additionals = true, true, true, nil
	switch {
	case s.behaviors[server] != answers:
		m.RCode = dnsmessage.RCodeServerFailure
		return s.behaviors[server] == fails
	case !known:
		m.RCode = dnsmessage.RCodeNameError
	}
	for _, text := range ips {
		r := dnsmessage.Resource{Header: dnsmessage.ResourceHeader{Name: q.Name, Class: q.Class, TTL: 30}}
		switch ip := netip.MustParseAddr(text); {
		case ip.Is4() && q.Type == dnsmessage.TypeA:
			r.Body = &dnsmessage.AResource{A: ip.As4()}
		case ip.Is6() && q.Type == dnsmessage.TypeAAAA:
			r.Body = &dnsmessage.AAAAResource{AAAA: ip.As16()}
		default:
			continue
		}
		m.Answers = append(m.Answers, r)
	}
	return true
}
