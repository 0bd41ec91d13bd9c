package gossip

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/internal/testing/fuzzseeds"
)

// announces returns the header of a push-pull message with the given number of nodes and bytes of user
// state.
func announces(nodes, user uint32) []byte {
	b := append([]byte{kindPushPull, 0x83, 0xa5}, "Nodes"...)
	b = binary.BigEndian.AppendUint32(append(b, 0xce), nodes)
	b = append(append(b, 0xac), "UserStateLen"...)
	b = binary.BigEndian.AppendUint32(append(b, 0xce), user)
	return append(append(append(b, 0xa4), "Join"...), 0xc3)
}

func encrypts(size uint32) []byte {
	return binary.BigEndian.AppendUint32([]byte{kindEncrypted}, size)
}

// An unknown client could once make a node allocate gigabytes with headers that announced large states.
func TestWhatAStrangerAnnouncesTakesNoMemory(t *testing.T) {
	key := bytes.Repeat([]byte{7}, 32)
	for name, c := range map[string]struct {
		keys [][]byte
		says []byte
		why  string
	}{
		"a large state, encrypted":   {[][]byte{key}, encrypts(20 << 20), "announces"},
		"nothing encrypted":          {[][]byte{key}, announces(1, 0), "not encrypted"},
		"a million nodes":            {nil, announces(1<<20, 0), "announces"},
		"user state":                 {nil, announces(1, 20<<20), "head"},
		"a negative number of nodes": {nil, announces(1<<31, 0)[:9], ""}, // incomplete: the node waits for the rest
		"a user message":             {nil, []byte{8, 0x81}, "kind 8"},
		"a compressed message":       {nil, []byte{kindCompressed, 0x82}, "another version"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			log := &lineLog{}
			config := w.config(1)
			config.Keys, config.Logger = c.keys, log.logger()
			g := w.start(config)
			conn, err := net.Dial("tcp", g.Addr())
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			if _, err := conn.Write(c.says); err != nil {
				t.Fatal(err)
			}
			if c.why == "" {
				conn.(*net.TCPConn).CloseWrite()
			}
			if n, err := io.Copy(io.Discard, conn); n > 0 && c.why != "" {
				t.Errorf("it was answered with %d bytes, %v", n, err)
			}
			if c.why != "" && (log.count("refused a gossip connection") != 1 || log.count(c.why) != 1) {
				t.Errorf("the log says %q", log.lines)
			}
		})
	}
}

// A client that keeps connections open can use only a part of them. Others can still connect.
func TestStreamsOfOneAddressKeepNobodyOut(t *testing.T) {
	w := newWorld(t)
	g := w.start(w.config(1))
	stranger := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}}
	closed := make(chan struct{}, 4*openStreamsEach)
	for range 2 * openStreamsEach {
		conn, err := stranger.Dial("tcp", g.Addr())
		if err != nil {
			t.Skipf("this machine has no second loopback address: %v", err)
		}
		defer conn.Close()
		go func() {
			conn.Read(make([]byte, 1))
			closed <- struct{}{}
		}()
	}
	for range openStreamsEach {
		<-closed
	}
	nodes := []*Gossip{g, w.start(w.config(2, g))}
	w.await("another node joins", func() bool { return allSee(nodes, nodes...) })
}

func TestPlaces(t *testing.T) {
	p := newPlaces(3, 2)
	for _, c := range []struct {
		host string
		ok   bool
	}{{"a", true}, {"a", true}, {"a", false}, {"b", true}, {"c", false}} {
		if ok, _ := p.take(c.host); ok != c.ok {
			t.Fatalf("a place for %s: %v", c.host, ok)
		}
	}
	over, cancel := context.WithCancel(t.Context())
	cancel()
	if p.wait(over, "c") {
		t.Fatal("a place that nobody gave back")
	}
	got := make(chan bool)
	go func() { got <- p.wait(t.Context(), "c") }()
	p.give("a")
	if !<-got {
		t.Fatal("no place after one was given back")
	}
}

// scripted is a connection that returns the given bytes.
type scripted struct {
	net.Conn
	says *bytes.Reader
}

func (s scripted) Read(b []byte) (int, error) { return s.says.Read(b) }
func (s scripted) Close() error               { return nil }

// FuzzStream sends any bytes from an unknown client. memberlist gets either nothing, or the unchanged
// bytes up to the announced size.
func FuzzStream(f *testing.F) {
	seeds := fuzzseeds.Seeds{}
	seeds.Add("state", append(announces(2, 0), "nodes"...), false, true)
	seeds.Add("encrypted-state", append(encrypts(5), "bytes and more"...), true, true)
	seeds.Add("ping", append([]byte{kindPing}, "ping"...), false, true)
	seeds.Add("answer", append([]byte{kindAck}, "ack"...), false, false)
	seeds.Add("a-million-nodes", announces(1<<20, 0), false, true)
	seeds.Add("huge-length", encrypts(1<<32-1), true, false)
	seeds.Add("empty", []byte{}, false, true)
	fuzzseeds.Keep(f, seeds)
	f.Fuzz(func(t *testing.T, b []byte, encrypted, inbound bool) {
		owner := &transport{
			ctx: t.Context(), encrypted: encrypted, refused: func(string, error) {},
			open: newPlaces(openStreams, openStreamsEach), large: newPlaces(largeStates, largeStatesEach),
		}
		s := &stream{Conn: scripted{says: bytes.NewReader(b)}, owner: owner}
		if inbound {
			s.host = "stranger"
			owner.open.take(s.host)
		}
		var got []byte
		fuzzseeds.Bounded(t, len(b), 16, func() { got, _ = io.ReadAll(s) })
		if !bytes.HasPrefix(b, got) || len(got) > 64+maxState {
			t.Fatalf("%q became %q", b, got)
		}
		s.Close()
		if len(owner.open.taken)+len(owner.large.taken) > 0 {
			t.Fatal("places were not given back")
		}
	})
}

// decompresses reads a packet as memberlist does, and reports whether memberlist would decompress a part
// of it.
func decompresses(b []byte) bool {
	if len(b) < 2 || b[0] != kindCompound {
		return len(b) > 0 && b[0] == kindCompressed
	}
	count, rest := int(b[1]), b[2:]
	if len(rest) < 2*count {
		return false
	}
	lengths, rest := rest[:2*count], rest[2*count:]
	for i := range count {
		n := int(binary.BigEndian.Uint16(lengths[2*i:]))
		if n > len(rest) {
			return false
		}
		if decompresses(rest[:n]) {
			return true
		}
		rest = rest[n:]
	}
	return false
}

// FuzzPacket searches for a packet with compressed data that passes the check.
func FuzzPacket(f *testing.F) {
	packed := func(parts ...string) []byte {
		b := []byte{kindCompound, byte(len(parts))}
		for _, p := range parts {
			b = binary.BigEndian.AppendUint16(b, uint16(len(p)))
		}
		return append(b, strings.Join(parts, "")...)
	}
	inner := string([]byte{kindCompressed}) + "x"
	seeds := fuzzseeds.Seeds{}
	seeds.Bytes("ping", []byte{kindPing, 1})
	seeds.Bytes("compound", packed("\x04alive", "\x00ping"))
	seeds.Add("compressed", []byte(inner))
	seeds.Add("compressed-in-a-compound", packed("\x04alive", inner))
	seeds.Add("compressed-behind-a-sum", append([]byte{kindSummed, 0, 0, 0, 0}, inner...))
	seeds.Add("compound-in-a-compound", packed(string(packed(inner))))
	seeds.Add("empty", []byte{})
	fuzzseeds.Keep(f, seeds)
	f.Fuzz(func(t *testing.T, b []byte) {
		if !uncompressed(b, 0) {
			return
		}
		if len(b) >= 5 && b[0] == kindSummed {
			b = b[5:]
		}
		if decompresses(b) {
			t.Fatal("it passes")
		}
	})
}

func TestCompressedPacketsAreDropped(t *testing.T) {
	inner := []byte{kindCompressed, 'x'}
	for name, b := range map[string][]byte{
		"alone": inner, "behind a sum": append([]byte{kindSummed, 0, 0, 0, 0}, inner...),
		"packed": append([]byte{kindCompound, 1, 0, 2}, inner...), "packed twice": {kindCompound, 1, 0, 6, kindCompound, 1, 0, 2, 0, 0}, "nothing": {},
	} {
		if uncompressed(b, 0) {
			t.Errorf("%s: it passes", name)
		}
	}
	if !uncompressed([]byte{kindCompound, 2, 0, 1, 0, 2, 4, 0, 1}, 0) {
		t.Error("two messages in one packet are dropped")
	}
}
