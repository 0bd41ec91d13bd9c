// Package lan has tests that run fleetd on hosts in network namespaces, with IPv4, IPv6 and two name servers. They need
// root and the programs ip, nsenter and unshare.
package lan
