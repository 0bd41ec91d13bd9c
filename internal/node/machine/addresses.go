package machine

import (
	"net"
	"net/netip"
	"strconv"
)

// An address like 0.0.0.0:7946 or [::]:7946 says where to listen. Other nodes cannot use it: they would connect to
// themselves.

// IsUnspecified reports whether a host is empty, 0.0.0.0 or ::, so that others cannot connect to it.
func IsUnspecified(host string) bool {
	if host == "" {
		return true
	}
	ip := net.ParseIP(host)
	return ip != nil && ip.IsUnspecified()
}

// Reachable returns the address that other nodes should use for a bound one. If it is bound on all addresses of the
// machine, that is its port on the host at which others reach this node's gossip.
func Reachable(bound, gossipAddr string) string {
	host, port, err := net.SplitHostPort(bound)
	if err != nil || !IsUnspecified(host) {
		return bound
	}
	if host, _, err = net.SplitHostPort(gossipAddr); err != nil {
		return bound
	}
	return net.JoinHostPort(host, port)
}

// FindsAddress reports whether a node has to look its gossip address up, in DNS or in the machine's routes.
func FindsAddress(bind, advertise string) bool {
	if advertise == "" {
		host, _, err := net.SplitHostPort(bind)
		return err == nil && IsUnspecified(host)
	}
	if host, _, err := net.SplitHostPort(advertise); err == nil {
		advertise = host
	}
	return net.ParseIP(advertise) == nil
}

// Advertised returns the address that other nodes should use if the configuration sets one. Port 0 stands for the bound
// port.
func Advertised(configured, bound string) string {
	host, port, err := net.SplitHostPort(configured)
	if err != nil {
		return configured
	}
	if n, err := strconv.Atoi(port); err == nil && n == 0 {
		if _, port, err = net.SplitHostPort(bound); err != nil {
			return configured
		}
	}
	return net.JoinHostPort(host, port)
}

// OutOfReach reports whether other machines can hear a node's gossip, but cannot connect to the node.
func OutOfReach(gossipAddr, listenAddr string) bool {
	return !onLoopback(gossipAddr) && onLoopback(listenAddr)
}

// onLoopback reports whether an address is on loopback. It does not resolve names other than localhost.
func onLoopback(addr string) bool {
	host, _, err := net.SplitHostPort(addr)
	ip := net.ParseIP(host)
	return err == nil && (host == "localhost" || ip != nil && ip.IsLoopback())
}

// BeyondLoopback reports whether other machines may reach a listen address. A name other than localhost counts as
// reachable, because its address can change.
func BeyondLoopback(addr string) bool {
	if addr == "" {
		return false // the default is on loopback
	}
	host, _, err := net.SplitHostPort(addr)
	if err != nil || host == "localhost" {
		return err != nil
	}
	ip, err := netip.ParseAddr(host)
	return err != nil || !ip.Unmap().IsLoopback()
}
