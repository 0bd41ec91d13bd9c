// Package certificates provides the TLS configurations of a node, and reports certificates that need to be replaced.
package certificates

import (
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/transport/credentials"
	"github.com/raftfleet/raftfleet/internal/transport/wire"
)

// Set has the certificates of a node. The fields about TLS are those of fleet.Config.
type Set struct {
	Name                    string
	SharedCertificate       bool
	TLSFiles, AdminTLSFiles credentials.Files
	TLS, AdminTLS           *tls.Config
	Log                     *slog.Logger
	Now                     func() time.Time
	Ready                   <-chan struct{} // closed once the node is open
	Addr                    func() string   // where other nodes connect to this one

	nodes, admin *credentials.Certificate // nil if no files are configured
}

// Open reads the files.
func (s *Set) Open() (err error) {
	nodes, admin := s.TLSFiles, s.AdminTLSFiles
	if nodes != (credentials.Files{}) {
		if s.nodes, err = credentials.Open(nodes, s.checkCertificate, s.Log); err != nil {
			return fmt.Errorf("fleet: Config.TLSFiles: %w", err)
		}
	}
	switch {
	case admin == (credentials.Files{}):
	case admin.Cert == nodes.Cert && admin.Key == nodes.Key && (admin.CA == "" || admin.CA == nodes.CA):
		s.admin = s.nodes
	default:
		if s.admin, err = credentials.Open(admin, nil, s.Log); err != nil {
			return fmt.Errorf("fleet: Config.AdminTLSFiles: %w", err)
		}
	}
	return nil
}

// checkCertificate returns an error if other nodes would refuse a certificate of this node.
func (s *Set) checkCertificate(c *tls.Config) error {
	if !s.SharedCertificate {
		if err := wire.CheckOwn(c, s.Name); err != nil {
			return err
		}
	}
	select {
	case <-s.Ready:
		return s.checkCertificateHost(c)
	default:
		return nil // where others reach this node is not known yet
	}
}

// checkCertificateHost returns an error if others cannot connect to this node because its certificate is for another
// host.
func (s *Set) checkCertificateHost(c *tls.Config) error {
	pair := certificateOf(c)
	host, _, err := net.SplitHostPort(s.Addr())
	if err != nil || pair == nil || pair.Leaf == nil || c.ServerName != "" {
		return nil
	}
	if pair.Leaf.VerifyHostname(host) != nil {
		return fmt.Errorf("the certificate does not name %s, where other nodes connect to this one: issue one that names it too", host)
	}
	return nil
}

// ForNodes returns the source of the TLS configuration between nodes. It is nil if they do not use TLS.
func (s *Set) ForNodes() func() *tls.Config {
	switch {
	case s.nodes != nil:
		return s.nodes.Config
	case s.TLS != nil:
		return func() *tls.Config { return s.TLS }
	}
	return nil
}

// Public returns what this node presents to other nodes, and what it trusts. It is nil if that is unknown, or if they do not use TLS.
func (s *Set) Public() *credentials.Public {
	if s.nodes != nil {
		return s.nodes.Public()
	}
	if s.TLS != nil {
		if pair := certificateOf(s.TLS); pair != nil {
			return &credentials.Public{Chain: pair.Certificate}
		}
	}
	return nil
}

// ForAdmin returns the TLS configuration of the admin API, or nil.
func (s *Set) ForAdmin() *tls.Config {
	if s.admin == nil {
		return s.AdminTLS
	}
	auth := tls.NoClientCert
	if s.AdminTLSFiles.CA != "" {
		auth = tls.RequireAndVerifyClientCert
	}
	return s.admin.Server(auth)
}

// Problems describes certificates that expire soon, and files that cannot be used.
func (s *Set) Problems() []view.Problem {
	out := certificateProblem(s.Name, "other nodes", s.nodes, s.TLS, s.Now())
	if current := s.ForNodes(); current != nil && len(out) == 0 {
		c := current()
		err := s.checkCertificateHost(c)
		if pair := certificateOf(c); err == nil && pair != nil && c.RootCAs != nil && !credentials.Trusted(pair, c.RootCAs) {
			err = errors.New("no authority of this node has signed its certificate: other nodes with the same authorities refuse it")
		}
		if err != nil {
			out = append(out, view.Problem{Kind: "certificate", Thing: s.Name, Reason: err.Error(), Remedy: "replace the certificate of node " + s.Name})
		}
	}
	if s.admin != nil && s.admin == s.nodes {
		return out
	}
	return append(out, certificateProblem(s.Name, "its admin API", s.admin, s.AdminTLS, s.Now())...)
}

func certificateProblem(node, side string, files *credentials.Certificate, given *tls.Config, now time.Time) []view.Problem {
	p := view.Problem{Kind: "certificate", Thing: node}
	var valid credentials.Validity
	switch {
	case files != nil:
		if err := files.Problem(); err != nil {
			p.Reason = fmt.Sprintf("the files of its certificate for %s cannot be used, so the node keeps its previous certificate: %v", side, err)
			p.Remedy = "fix the files on node " + node + "; the node reloads them automatically"
			return []view.Problem{p}
		}
		valid = files.Validity()
		p.Remedy = "renew it, or the authority that signed it, on node " + node + ": the node reloads the files automatically"
	case given != nil:
		pair := certificateOf(given)
		if pair == nil {
			return nil
		}
		valid = credentials.ValidityOf(pair, given.RootCAs)
		p.Remedy = "have the program that runs node " + node + " use a renewed one"
	}
	if valid.Until.IsZero() || !valid.Ends(now) {
		return nil
	}
	ends := "ends"
	if now.After(valid.Until) {
		ends = "ended"
	}
	p.Reason = fmt.Sprintf("its certificate for %s %s at %s, after which no new connection can be made", side, ends, valid.Until.UTC().Format(time.RFC3339))
	return []view.Problem{p}
}

// certificateOf returns the certificate that a configuration presents to others, or nil if that cannot be known here.
func certificateOf(c *tls.Config) *tls.Certificate {
	if len(c.Certificates) > 0 {
		return &c.Certificates[0]
	}
	if c.GetClientCertificate != nil {
		if pair, err := c.GetClientCertificate(&tls.CertificateRequestInfo{Version: tls.VersionTLS13}); err == nil {
			return pair
		}
	}
	return nil
}

// Reload reads the files again now.
func (s *Set) Reload() error {
	var errs []error
	if s.nodes != nil {
		errs = append(errs, s.nodes.Reload())
	}
	if s.admin != nil && s.admin != s.nodes {
		errs = append(errs, s.admin.Reload())
	}
	return errors.Join(errs...)
}
