package nodes_test

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// files writes the files of a node that trusts only this authority.
func (a *authority) files(name string, to fleet.TLSFiles) {
	a.t.Helper()
	a.filesFor(name, net.IPv4(127, 0, 0, 1), to)
}

func (a *authority) filesFor(name string, host net.IP, to fleet.TLSFiles) {
	a.t.Helper()
	cert, key, _ := a.sign(name, []net.IP{host})
	secret, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		a.t.Fatal(err)
	}
	for file, block := range map[string]pem.Block{
		to.Cert: {Type: "CERTIFICATE", Bytes: cert.Raw}, to.Key: {Type: "PRIVATE KEY", Bytes: secret}, to.CA: {Type: "CERTIFICATE", Bytes: a.cert.Raw},
	} {
		if err := os.WriteFile(file, pem.EncodeToMemory(&block), 0o600); err != nil {
			a.t.Fatal(err)
		}
	}
}

func tlsFiles(t *testing.T) fleet.TLSFiles {
	dir := t.TempDir()
	return fleet.TLSFiles{Cert: filepath.Join(dir, "cert.pem"), Key: filepath.Join(dir, "key.pem"), CA: filepath.Join(dir, "ca.pem")}
}

// The authority and all certificates are replaced while the fleet runs. A node that joins afterwards knows only the new
// authority.
func TestRenewedCertificatesAreUsedWithoutARestart(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	old := newAuthority(t)
	var nodes []*fleet.Node
	var files []fleet.TLSFiles
	start := func(name string, by *authority) *fleet.Node {
		t.Helper()
		var join []string
		if len(nodes) > 0 {
			join = []string{nodes[0].GossipAddr()}
		}
		cfg := testConfig(t, name, join...)
		cfg.TLSFiles = tlsFiles(t)
		by.files(name, cfg.TLSFiles)
		n := activate(t, "zone-0", cfg)
		nodes, files = append(nodes, n), append(files, cfg.TLSFiles)
		return n
	}
	start("n1", old)
	start("n2", old)

	// Files that cannot be used change nothing, and every node reports them.
	told := func(reason string) {
		t.Helper()
		for _, n := range nodes {
			eventually(t, "node "+n.Name()+" to tell of n2's certificate", func() bool {
				s, err := n.Status(t.Context())
				p, ok := problemOf(s, "certificate")
				return err == nil && ok && p.Thing == "n2" && strings.Contains(p.Reason, reason)
			})
		}
	}
	old.files("n9", files[1]) // the certificate of another node
	told("n9")
	if err := os.WriteFile(files[1].Cert, []byte("half a cert"), 0o600); err != nil {
		t.Fatal(err)
	}
	told(files[1].Cert)

	next := newAuthority(t)
	for i, n := range nodes {
		next.files(n.Name(), files[i])
	}
	n3 := start("n3", next)
	if err := n3.AddConsensusGroup(t.Context(), "g", 3, counterType); err != nil {
		t.Fatal(err)
	}
	mustAdd(t, nodes[1], "g", 1, 1)
	// A connection that failed while one side still had the old files is tried again a little later.
	eventually(t, "n3 to see no problem", func() bool {
		s, err := n3.Status(t.Context())
		return err == nil && len(s.Problems) == 0
	})

	cfg := testConfig(t, "late", nodes[0].GossipAddr())
	cfg.TLSFiles = tlsFiles(t)
	old.files("late", cfg.TLSFiles)
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
	defer cancel()
	if n, err := fleet.Activate(ctx, "zone-0", cfg); err == nil {
		n.Close()
		t.Error("an authority that was replaced is still trusted")
	}
}

// Nodes check the certificate for the host that they connect to. If it does not name that host, the node is cut off.
func TestACertificateMustNameTheHostOfItsNode(t *testing.T) {
	t.Parallel()
	ca, elsewhere := newAuthority(t), net.IPv4(10, 9, 8, 7)
	cfg := testConfig(t, "n1")
	cfg.TLSFiles = tlsFiles(t)
	ca.files("n1", cfg.TLSFiles)
	n := activate(t, "zone-0", cfg)
	ca.filesFor("n1", elsewhere, cfg.TLSFiles)
	if err := n.Reload(cfg); err == nil || !strings.Contains(err.Error(), "does not name 127.0.0.1") {
		t.Errorf("a renewed certificate for another host is taken: %v", err)
	}

	cfg = testConfig(t, "n2")
	cfg.TLSFiles = tlsFiles(t)
	ca.filesFor("n2", elsewhere, cfg.TLSFiles)
	s, err := activate(t, "zone-0", cfg).Status(t.Context())
	if p, ok := problemOf(s, "certificate"); err != nil || !ok || !strings.Contains(p.Reason, "does not name 127.0.0.1") {
		t.Errorf("%+v, %v", s.Problems, err)
	}
}

// A node with such a certificate starts, since it may have been right when it was last running, and says what is wrong.
func TestACertificateOfAnotherAuthorityIsAProblem(t *testing.T) {
	t.Parallel()
	cfg, other := testConfig(t, "n1"), tlsFiles(t)
	cfg.TLSFiles = tlsFiles(t)
	newAuthority(t).files("n1", cfg.TLSFiles)
	newAuthority(t).files("n1", other)
	cfg.TLSFiles.CA = other.CA
	s, err := activate(t, "zone-0", cfg).Status(t.Context())
	if p, ok := problemOf(s, "certificate"); err != nil || !ok || !strings.Contains(p.Reason, "no authority of this node has signed") {
		t.Errorf("%+v, %v", s.Problems, err)
	}
}

// No node can connect to the one that joins. The others report it when it should be active.
func TestANodeThatNeverBecomesActiveIsAProblem(t *testing.T) {
	integration.Only(t)
	if testing.Short() {
		t.Skip("it takes as long as a node may take to join")
	}
	t.Parallel()
	skipWaits(t, func(t *testing.T) {
		ca := newAuthority(t)
		cfg := testConfig(t, "n1")
		cfg.TLS = ca.node("n1")
		n1 := activate(t, "zone-0", cfg)
		cfg = testConfig(t, "n2", n1.GossipAddr())
		cfg.TLSFiles = tlsFiles(t)
		ca.filesFor("n2", net.IPv4(10, 9, 8, 7), cfg.TLSFiles)
		n2, err := openNode(t, cfg)
		if err != nil {
			t.Fatal(err)
		}
		defer n2.Close()
		go n2.Activate(t.Context(), "zone-0") // until n2 is closed
		for {
			s, err := n1.Status(t.Context())
			if p, ok := problemOf(s, "node_joining"); ok && p.Thing == "n2" && strings.Contains(p.Reason, "certificate") {
				if !strings.Contains(p.Remedy, "certificate") {
					t.Errorf("the remedy blames the network for a refused certificate: %+v", p)
				}
				return
			}
			if err != nil {
				t.Fatal(err)
			}
			time.Sleep(100 * time.Millisecond) // there is no event for it
		}
	})
}
