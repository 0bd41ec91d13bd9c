//go:build linux

// Package vnet connects processes on this machine by a network that loses, delays and blocks packets.
//
// Each Host is a network namespace with its own loopback interface and one address. The packets between hosts pass through this
// process, which decides what happens to each. This needs no other program, no firewall and no traffic control of the kernel: only
// /dev/net/tun, and the right to create network namespaces. Root has it, and so has every user in a user namespace.
//
// Namespaces and devices disappear with the process that created them, however it ends.
package vnet

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"
)

// mtu is the size of the largest packet.
const mtu = 9000

// Network connects hosts. All its methods are safe for concurrent use.
type Network struct {
	hosts   [maxHosts + 1]atomic.Pointer[Host] // by the last byte of their addresses
	filters [maxHosts + 1][maxHosts + 1]atomic.Pointer[Filter]

	mu    sync.Mutex // for adding hosts
	count int
}

const maxHosts = 64

// Filter decides what happens to a packet from one host to another: it is lost, or arrives after a delay. It is called by several
// goroutines.
type Filter func(Packet) (lost bool, delay time.Duration)

// Packet is what a Filter knows about a packet.
type Packet struct {
	// FromPort and ToPort are those of TCP and UDP. They are 0 for other protocols.
	FromPort, ToPort uint16
}

// address returns the address of a host.
func address(number int) netip.Addr { return netip.AddrFrom4([4]byte{10, 77, 0, byte(number)}) }

// Add creates a host, which is connected with all others.
func (n *Network) Add() (*Host, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.count == maxHosts {
		return nil, fmt.Errorf("vnet: there are %d hosts, which is the limit", maxHosts)
	}
	h, err := newHost(n.count + 1)
	if err != nil {
		return nil, fmt.Errorf("vnet: create a host: %w", err)
	}
	n.count++
	n.hosts[h.number].Store(h)
	go n.forward(h)
	return h, nil
}

// Set lets a filter decide about all packets from one host to another. With nil, all packets arrive at once.
func (n *Network) Set(from, to *Host, f Filter) {
	if f == nil {
		n.filters[from.number][to.number].Store(nil)
		return
	}
	n.filters[from.number][to.number].Store(&f)
}

// forward passes on the packets that a host sends, until the process ends.
func (n *Network) forward(from *Host) {
	buffer := make([]byte, mtu)
	var lines [maxHosts + 1]chan latePacket // by receiver
	for {
		size, err := from.device.Read(buffer)
		if err != nil {
			continue // the interface is not up yet
		}
		to, packet, ok := parse(buffer[:size])
		if !ok || n.hosts[to].Load() == nil {
			continue
		}
		host := n.hosts[to].Load()
		filter := n.filters[from.number][to].Load()
		if filter == nil {
			host.device.Write(buffer[:size]) // a packet that does not fit into the queue is lost, as in all networks
			continue
		}
		lost, delay := (*filter)(packet)
		switch {
		case lost:
		case delay <= 0:
			host.device.Write(buffer[:size])
		default:
			if lines[to] == nil {
				lines[to] = make(chan latePacket, maxLate)
				go host.receiveLate(lines[to])
			}
			select {
			case lines[to] <- latePacket{time.Now().Add(delay), append([]byte(nil), buffer[:size]...)}:
			default:
			}
		}
	}
}

// maxLate is how many delayed packets may be on their way from one host to another. More are lost.
const maxLate = 10_000

type latePacket struct {
	due   time.Time
	bytes []byte
}

// receiveLate passes on the delayed packets of one sender in their order. TCP would take packets that overtake each other for loss.
func (h *Host) receiveLate(line <-chan latePacket) {
	for p := range line {
		time.Sleep(time.Until(p.due))
		h.device.Write(p.bytes)
	}
}

// The protocols with ports.
const (
	protocolTCP = 6
	protocolUDP = 17
)

// parse reads the headers of an IPv4 packet. It refuses packets to other networks.
func parse(b []byte) (to int, p Packet, ok bool) {
	if len(b) < 20 || b[0]>>4 != 4 {
		return 0, p, false
	}
	destination := netip.AddrFrom4([4]byte(b[16:20]))
	to = int(b[19])
	if to == 0 || to > maxHosts || destination != address(to) {
		return 0, p, false
	}
	header := int(b[0]&15) * 4
	if (b[9] == protocolTCP || b[9] == protocolUDP) && len(b) >= header+4 {
		p.FromPort, p.ToPort = binary.BigEndian.Uint16(b[header:]), binary.BigEndian.Uint16(b[header+2:])
	}
	return to, p, true
}
