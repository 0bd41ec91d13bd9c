package wire

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

var errDialTimeout = errors.New("no answer to the handshake within 3 s, " +
	"which suggests a stalled process or a wrong MTU")

// dial connects to an address and completes the handshake, within Config.dialTimeout.
func (t *Transport) dial(ctx context.Context, addr string, class Class, wanted ident.NodeID, oneOff bool) (net.Conn, welcome, error) {
	recall := t.cfg.Starts.Recall(wanted)
	h := hello{
		min: ProtocolMin, max: ProtocolMax,
		class: class, oneOff: oneOff, wanted: wanted, card: t.card(recall),
	}
	if h.fleet == 0 && !oneOff {
		return nil, welcome{}, fmt.Errorf("%w: this node is in no fleet yet", ErrWrongFleet)
	}
	unlimited := ctx
	ctx, cancel := context.WithTimeoutCause(ctx, t.cfg.dialTimeout, errDialTimeout)
	defer cancel()
	raw, err := t.cfg.Dial(ctx, addr)
	if err != nil {
		return nil, welcome{}, naming(addr, err)
	}
	raw = delayed(raw, t.cfg.Delay)
	unhook := context.AfterFunc(ctx, func() { raw.Close() })
	conn := raw
	if t.cfg.TLS != nil {
		conn = tls.Client(conn, t.clientTLS(addr))
	}
	w, differs, err := t.greet(ctx, conn, h, recall, addr)
	if err == nil && !unhook() {
		err = ctx.Err()
	}
	if err != nil {
		unhook()
		conn.Close()
		if ctx.Err() != nil {
			err = context.Cause(ctx)
		}
		return nil, welcome{}, naming(addr, err)
	}
	if differs {
		err = t.exchangeRetired(unlimited, conn, false)
	}
	if err == nil && class == Consensus {
		err = t.probePath(unlimited, conn)
	}
	if err != nil {
		conn.Close()
		return nil, welcome{}, naming(addr, err)
	}
	return conn, w, nil
}

// naming adds the address to an error that does not have it.
func naming(addr string, err error) error {
	if strings.Contains(err.Error(), addr) {
		return err
	}
	return fmt.Errorf("connect to %s: %w", addr, err)
}

// greet is the dialer's half of the handshake. The caller bounds its time. differs says that the two sides have
// different lists of retired groups.
func (t *Transport) greet(
	ctx context.Context, conn net.Conn, h hello, recall Recall, addr string,
) (w welcome, differs bool, err error) {
	if _, err := conn.Write(h.append(make([]byte, 0, helloBytes))); err != nil {
		return welcome{}, false, err
	}
	w, err = readWelcome(conn)
	if err != nil {
		return welcome{}, false, err
	}
	if err := w.check(h, addr); err != nil {
		return w, false, err
	}
	digest := t.retiredDigest(h, w.protocol)
	p := proof{reason: digest}
	err = t.checkCertificate(conn, w.card)
	if err == nil && h.wanted != 0 { // for an unknown node there is no Recall to compare with
		err = t.judge(ctx, h.card, w.card, w.state, recall, addr)
	}
	if err != nil {
		p = refusalFor(err)
		err = &RefusedError{Node: w.node, Addr: addr, Text: p.reason, kind: p.refusal.sentinel()}
	} else if refused := t.cfg.Gate.Refusal(w.node, w.boot); refused != nil {
		p = proof{refusal: refusedProtocol, reason: refused.Error()}
		err = &RefusedError{Node: w.node, Addr: addr, Text: p.reason, kind: ErrProtocol}
	}
	if p.refusal != refusedCertificate { // the other side also judges a node that refuses it
		p.state = t.state(w.recalls)
	}
	if _, writeErr := conn.Write(p.append(nil)); err != nil || writeErr != nil {
		return w, false, errors.Join(err, writeErr)
	}
	if p, err = readProof(conn); err == nil && p.refusal != 0 {
		err = t.refusedBy(w.node, addr, p, h.wanted != 0)
	}
	return w, p.reason != digest, err
}

// judge calls Config.Starts for the process on the other side, if both belong to the same fleet.
func (t *Transport) judge(ctx context.Context, own, other card, s state, r Recall, addr string) error {
	if own.fleet == 0 || own.fleet != other.fleet {
		return nil
	}
	if max(other.start.Number, s.ended, s.synced, s.count) > MaxCount {
		return fmt.Errorf("%w: node %s says that its log, starts or handshakes count more than there can be", errNoHandshake, other.node)
	}
	return t.cfg.Starts.Judge(ctx, claimOf(other, s, r, addr))
}

// answer is the acceptor's half of the handshake, within Config.dialTimeout.
func (t *Transport) answer(conn net.Conn) (hello, error) {
	if err := conn.SetDeadline(time.Now().Add(t.cfg.dialTimeout)); err != nil {
		return hello{}, err
	}
	h, err := readHello(conn)
	if err != nil {
		return hello{}, err
	}
	addr := conn.RemoteAddr().String()
	recall := t.cfg.Starts.Recall(h.node)
	w := welcome{min: ProtocolMin, max: ProtocolMax}
	if err := t.checkCertificate(conn, h.card); err != nil {
		// Do not send the evidence of this node's identity to a process without a valid certificate.
		w.card = card{node: t.cfg.Node, name: t.cfg.Name}
		w.refusal, w.reason = refusedCertificate, err.Error()
	} else {
		w.state, w.card = t.state(h.recalls), t.card(recall)
		w = checkHello(h, w)
		if err := t.cfg.Gate.Refusal(h.node, h.boot); err != nil {
			w.refusal, w.reason = refusedProtocol, err.Error()
		}
	}
	if t.ctx.Err() != nil {
		w.refusal, w.reason = refusedClosing, fmt.Sprintf("node %s is closing", t.cfg.Node)
	}
	if _, err := conn.Write(w.append(nil)); err != nil {
		return h, err
	}
	if w.refusal != 0 {
		return h, &RefusedError{Node: h.node, Addr: addr, Text: w.reason, kind: w.refusal.sentinel()}
	}
	p, err := readProof(conn)
	if err != nil {
		return h, err
	}
	ctx, cancel := context.WithTimeout(t.ctx, t.cfg.dialTimeout)
	defer cancel()
	if !h.oneOff {
		// The dialer of a one-off connection is not judged. Config.Starts itself may need such a
		// connection to judge a node. If it were judged too, two nodes that restart together would
		// call each other forever.
		err = t.judge(ctx, w.card, h.card, p.state, recall, addr)
	}
	if p.refusal != 0 {
		return h, t.refusedBy(h.node, addr, p, err == nil && !h.oneOff)
	}
	verdict := proof{reason: t.retiredDigest(h, w.protocol)}
	if err != nil {
		verdict = refusalFor(err)
		err = &RefusedError{Node: h.node, Addr: addr, Text: verdict.reason, kind: verdict.refusal.sentinel()}
	}
	if _, writeErr := conn.Write(verdict.append(nil)); err != nil || writeErr != nil {
		return h, errors.Join(err, writeErr)
	}
	if p.reason != verdict.reason && !h.oneOff {
		return h, t.exchangeRetired(t.ctx, conn, true)
	}
	return h, conn.SetDeadline(time.Time{})
}

// clientTLS sets the server name to the dialed host, unless it is configured.
func (t *Transport) clientTLS(addr string) *tls.Config {
	c := t.cfg.TLS().Clone()
	c.MinVersion = cmp.Or(c.MinVersion, tls.VersionTLS13)
	c.DynamicRecordSizingDisabled = true // a small first record would pass where the rest of the probe does not
	if c.ServerName == "" {
		c.ServerName = addr
		if host, _, err := net.SplitHostPort(addr); err == nil {
			c.ServerName = host
		}
	}
	return c
}

// serverTLS requires a certificate from the dialer.
func serverTLS(cfg *tls.Config) *tls.Config {
	c := cfg.Clone()
	c.MinVersion = cmp.Or(c.MinVersion, tls.VersionTLS13)
	c.ClientCAs = cmp.Or(c.ClientCAs, c.RootCAs)
	c.ClientAuth = tls.RequireAndVerifyClientCert
	return c
}
