package harness

import (
	"context"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/daemon/localfleet"
	"github.com/raftfleet/raftfleet/internal/testing/certificates"
)

// Certificates that are valid for only a few seconds are renewed in time, and the fleet continues without a restart.
// Then they are renewed too late, and the nodes connect again by themselves.
func TestAFleetOutlivesItsCertificates(t *testing.T) {
	t.Parallel()
	const valid = 10 * time.Second
	ctx := within(t, 3*time.Minute)
	ca := authority{certificates.NewAuthority(time.Now().AddDate(1, 0, 0))}
	f := New(t, localfleet.Config{Nodes: 3, NodeFlags: ca.flags})
	must(t, f.AddGroups(ctx, "g", 6, 3))
	await(t, ctx, f, "all groups to be led and at rest", Quiet)
	victim := f.Nodes()[1]
	// While the victim can reach nobody, each call through it would hold up its caller for a whole timeout.
	load := paced(f.Groups())
	load.Through = []*localfleet.Node{f.Nodes()[0], f.Nodes()[2]}
	l := f.StartLoad(load)
	t.Cleanup(l.Halt)
	progress(t, ctx, l)
	ending := func() (ended time.Time) {
		t.Helper()
		must(t, ca.renew(f, valid))
		ended = time.Now().Add(valid + time.Second)
		for _, n := range f.Nodes() {
			awaitNamed(t, ctx, n, len(f.Nodes()))
		}
		return ended
	}

	ended := ending()
	must(t, ca.renew(f, time.Hour))
	time.Sleep(time.Until(ended))
	victim.Kill() // so that it and the others need new connections
	must(t, victim.Restart(ctx))
	await(t, ctx, f, "all groups at rest, and trust", Quiet, trusted)
	progress(t, ctx, l)

	ended = ending()
	time.Sleep(time.Until(ended))
	victim.Kill()
	must(t, victim.Start())
	progress(t, ctx, l) // the other two are still connected
	await(t, ctx, f, "the reason to be told", func(s view.Status) error {
		if !slices.ContainsFunc(s.Problems, func(p view.Problem) bool {
			return p.Thing == victim.Name && strings.Contains(p.Reason, "certificate has expired")
		}) {
			return fmt.Errorf("%+v", s.Problems)
		}
		return nil
	})
	must(t, ca.renew(f, time.Hour))
	must(t, victim.AwaitActive(ctx))
	await(t, ctx, f, "all groups at rest, and trust", Quiet, trusted, Members(18))

	// On SIGHUP, a node reads its settings again. It must not end.
	must(t, victim.Signal(syscall.SIGHUP))
	progress(t, ctx, l)
	must(t, victim.Stop(ctx)) // fails if the signal has killed the process
	finish(t, ctx, l)
}

// awaitNamed waits until the status of a node has certificate problems of at least count nodes.
func awaitNamed(t *testing.T, ctx context.Context, n *localfleet.Node, count int) {
	t.Helper()
	for named := 0; named < count; localfleet.Sleep(ctx, localfleet.Poll) {
		must(t, ctx.Err())
		s, err := localfleet.StatusOf(ctx, n)
		if err != nil {
			continue // the node is busy
		}
		named = 0
		for _, p := range s.Problems {
			if p.Kind == "certificate" {
				named++
			}
		}
	}
}

// trusted is the condition that no node has a problem with its certificate.
func trusted(s view.Status) error {
	for _, p := range s.Problems {
		if p.Kind == "certificate" {
			return fmt.Errorf("%s: %s", p.Thing, p.Reason)
		}
	}
	return nil
}

// authority gives nodes their certificates.
type authority struct{ *certificates.Authority }

// flags gives a new node a certificate for an hour.
func (a authority) flags(n *localfleet.Node) ([]string, error) {
	flags := []string{"--tls-cert", n.Dir + ".pem", "--tls-key", n.Dir + ".key", "--tls-ca", n.Dir + ".ca"}
	return flags, errors.Join(os.WriteFile(n.Dir+".ca", a.PEM(), 0o600), a.certify(n, time.Hour))
}

// certify writes a certificate and a key for the node that are valid for the given time. A running process uses them without a restart.
func (a authority) certify(n *localfleet.Node, valid time.Duration) error {
	certificate, key := certificates.PEM(a.Sign(x509.Certificate{
		Subject: pkix.Name{CommonName: n.Name}, NotBefore: time.Now().Add(-time.Minute), NotAfter: time.Now().Add(valid),
		DNSNames: []string{n.Name}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
	}))
	return errors.Join(os.WriteFile(n.Dir+".pem", certificate, 0o600), os.WriteFile(n.Dir+".key", key, 0o600))
}

// renew gives all nodes new certificates that are valid for that long.
func (a authority) renew(f *localfleet.Fleet, valid time.Duration) (err error) {
	for _, n := range f.Nodes() {
		err = errors.Join(err, a.certify(n, valid))
	}
	return err
}
