package credentials

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
)

// Public is what a node presents in a new connection, and what it trusts. It has no secret, and nodes send it to each other.
type Public struct {
	Chain [][]byte // DER, beginning with the node's own certificate
	// Authorities has the certificates of the CA file, as PEM. It is empty if they are unknown: a tls.Config does not list them, and a very large file is left out.
	Authorities []byte
	// RefusesOwn says that none of the Authorities has signed Chain.
	RefusesOwn bool
}

// maxPublicAuthorities has room for dozens of authorities. Every status of the fleet carries that much from each node.
const maxPublicAuthorities = 32 << 10

func publicOf(pair *tls.Certificate, file []byte, pool *x509.CertPool) *Public {
	var authorities []byte
	for block, rest := pem.Decode(file); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "CERTIFICATE" { // the file may also have a key
			authorities = append(authorities, pem.EncodeToMemory(block)...)
		}
	}
	if len(authorities) > maxPublicAuthorities {
		return &Public{Chain: pair.Certificate}
	}
	return &Public{Chain: pair.Certificate, Authorities: authorities, RefusesOwn: !Trusted(pair, pool)}
}

// Public returns the part of the contents in use that others may see. The caller must not change it.
func (c *Certificate) Public() *Public {
	c.refresh(false)
	return c.current.Load().public
}

// Judge returns a function that reports whether p would refuse the certificate of another node because of who signed it. That function returns
// false if it cannot tell. It verifies no signature if both nodes have the same CA file, which is the rule.
func (p *Public) Judge() (refuses func(other *Public) bool) {
	pool := x509.NewCertPool()
	known := pool.AppendCertsFromPEM(p.Authorities)
	return func(other *Public) bool {
		switch {
		case !known || len(other.Chain) == 0:
			return false
		case bytes.Equal(p.Authorities, other.Authorities):
			return other.RefusesOwn
		}
		return !Trusted(&tls.Certificate{Certificate: other.Chain}, pool)
	}
}
