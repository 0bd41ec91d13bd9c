// Package adminurl reads the address of a node's admin API, as people write it.
package adminurl

import (
	"fmt"
	"net"
	"net/url"
	"strconv"
	"strings"
)

// DefaultPort is the port of an address that has none.
const DefaultPort = "7900"

// Parse returns scheme://host:port for an address that is a host, host:port, or a URL with http or https. With secure, the scheme is
// https.
func Parse(addr string, secure bool) (string, error) {
	invalid := func(why string) error { return fmt.Errorf("the address %q %s", addr, why) }
	scheme := "http"
	if secure {
		scheme = "https"
	}
	if !strings.Contains(addr, "://") {
		if ip := net.ParseIP(addr); ip != nil && ip.To4() == nil {
			addr = "[" + addr + "]"
		}
		addr = scheme + "://" + addr
	}
	u, err := url.Parse(addr)
	switch {
	case err != nil:
		return "", invalid("cannot be read")
	case u.Scheme != "http" && u.Scheme != "https":
		return "", invalid("has a scheme that is neither http nor https")
	case u.Hostname() == "":
		return "", invalid("names no host")
	case u.User != nil || u.RawQuery != "" || u.Fragment != "" || u.Path != "" && u.Path != "/":
		return "", invalid("has more than a host and a port")
	case secure && u.Scheme != "https":
		return "", invalid("is not https though TLS is configured")
	}
	port := u.Port()
	if port == "" {
		port = DefaultPort
	} else if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return "", invalid("has no port from 1 to 65535")
	}
	return u.Scheme + "://" + net.JoinHostPort(u.Hostname(), port), nil
}
