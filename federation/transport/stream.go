package transport

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"

	"github.com/hutong-project/hutong/federation/admission"
	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
)

// ErrNoHandshake is returned when a peer accepts a TCP connection but the security handshake fails.
var ErrNoHandshake = errors.New(
	"the peer listens but the handshake fails: only one side may speak TLCP, or it rejects this node",
)

// ErrNoStream is returned when a stream cannot be opened. The peer has then received nothing.
var ErrNoStream = errors.New("no stream")

// noHandshake is libp2p's text for that case; it has no sentinel.
const noHandshake = "failed to negotiate security protocol"

// strangers is the account of the peers that offer a node its first national list. Peer ids cost
// nothing, so they also share the budget of one peer.
const strangers admission.Account = "strangers"

// A Caller is the peer that opened a stream. It is admitted, except in an offer to a node without a
// national list.
type Caller struct {
	ID      peer.ID
	Home    trust.Province // see admission.Set.Home
	Account admission.Account
	Scope   wire.Scope // accounts for memory until the stream ends
}

// Handle serves a protocol that has one request and one response.
func Handle[Q any, P interface {
	*Q
	wire.Message
}](t *Transport, p wire.Protocol, respond func(context.Context, Caller, P) (wire.Message, error)) {
	t.Serve(p, func(ctx context.Context, from Caller, s network.Stream) error {
		request := P(new(Q))
		if err := wire.Read(s, from.Scope, request); err != nil {
			return err
		}

		response, err := respond(ctx, from, request)
		if err != nil {
			return err
		}

		return wire.Write(s, response)
	})
}

// A Handler serves one stream. If it returns an error, the stream is reset and counted as rejected.
type Handler func(context.Context, Caller, network.Stream) error

// Serve registers the handler of a protocol. A stream is reset unread if its peer is not admitted
// or exceeds a limit.
func (t *Transport) Serve(p wire.Protocol, handle Handler) {
	t.host.SetStreamHandler(p.ID, func(s network.Stream) {
		if !t.begin() {
			_ = s.Reset()
			return
		}

		defer t.running.Done()
		if reason := t.serve(p, s, handle); reason != "" {
			t.rejected(reason)
			_ = s.Reset()
		}
	})
}

// serve returns the reason for rejecting the stream, or "" after serving and closing it.
func (t *Transport) serve(p wire.Protocol, s network.Stream, handle Handler) (reason string) {
	id := s.Conn().RemotePeer()
	a := t.Admitted()
	home, admitted := a.ProvinceOf(id)
	from := Caller{id, home, strangers, s.Scope()}
	payer := peer.ID(strangers)
	if admitted {
		from.Account = a.Peers[id].Account
		payer = id
	} else if !a.AllowsAnyPeer || p.ID != wire.OfferProtocol.ID {
		return admission.ReasonNotAdmitted
	}

	budgets := &t.budgets
	if p.ID == wire.QueryProtocol.ID {
		budgets = &t.queries
	}

	if !budgets.TryChargeStream(payer, from.Account, time.Now()) {
		return admission.ReasonOverBudget
	}

	leave, ok := t.streams.Acquire(p, id, from.Account)
	if !ok {
		return admission.ReasonBusy
	}

	defer leave()

	ctx, cancel := context.WithTimeout(t.ctx, p.Timeout)
	defer cancel()
	defer resetWhenDone(ctx, s)()

	counted := &metered{Stream: s}
	err := handle(ctx, from, counted)
	budgets.ChargeBytes(payer, from.Account, counted.bytes, time.Now())
	if err != nil {
		reason = reasonFor(ctx, err)
		t.log.Debug("resetting a stream",
			"protocol", p.ID, "peer", id, "province", home, "reason", reason, "error", err)
		return reason
	}

	_ = s.Close()
	t.record(id, nil)
	return ""
}

func reasonFor(ctx context.Context, err error) string {
	if refusal, ok := trust.AsRefusal(err); ok {
		if refusal.Code == trust.TooLarge {
			return admission.ReasonOversize
		}

		return admission.ReasonMalformed
	}

	switch {
	case errors.Is(err, wire.ErrBusy):
		return admission.ReasonBusy
	case errors.Is(ctx.Err(), context.DeadlineExceeded), errors.Is(err, os.ErrDeadlineExceeded):
		return admission.ReasonSlow
	}

	return admission.ReasonBroken
}

// resetWhenDone resets s when ctx ends. It also sets the deadline on s, because a reset may block
// on a stalled connection.
func resetWhenDone(ctx context.Context, s network.Stream) (stop func() bool) {
	deadline, _ := ctx.Deadline()
	_ = s.SetDeadline(deadline)
	return context.AfterFunc(ctx, func() { _ = s.Reset() })
}

// WithStream opens a stream to id, calls fn with it, and records whether the peer responded. ctx
// and p.Timeout bound the stream. The peer must be admitted. An offer may also go to an excluded
// peer, which is disconnected afterwards.
func (t *Transport) WithStream(ctx context.Context, id peer.ID, p wire.Protocol, fn func(network.Stream) error) error {
	if !t.begin() {
		return ErrClosed
	}

	defer t.running.Done()

	ctx, cancel := context.WithTimeout(ctx, p.Timeout)
	defer cancel()
	defer context.AfterFunc(t.ctx, cancel)()

	a := t.Admitted()
	if p.ID == wire.OfferProtocol.ID {
		a = a.DialSetFor(id)
		defer t.disconnectUnlessAdmitted(id)
	}

	home, admitted := a.ProvinceOf(id)
	if !admitted {
		return fmt.Errorf("calling %s: peer is not admitted", id)
	}

	err := t.runStream(ctx, id, p, fn)
	if errors.Is(err, ErrNoHandshake) && t.Admitted().Peers[id] != nil {
		t.log.Warn("a province cannot be reached", "province", home, "why", ErrNoHandshake.Error())
	}

	t.record(id, err)
	if err != nil {
		return fmt.Errorf("calling %s for %s: %w", id, p.ID, err)
	}

	return nil
}

func (t *Transport) runStream(ctx context.Context, id peer.ID, p wire.Protocol, fn func(network.Stream) error) error {
	// libp2p backs off for up to five minutes after a long network partition. Pushes and exchanges
	// have their own pacing.
	if net, ok := t.host.Network().(*swarm.Swarm); ok && !t.Connected(id) {
		net.Backoff().Clear(id)
	}

	// The extra second lets the dial fail first, with a more specific error.
	s, err := t.host.NewStream(network.WithDialPeerTimeout(ctx, DialTimeout+time.Second), id, p.ID)
	if err != nil {
		if strings.Contains(err.Error(), noHandshake) {
			err = fmt.Errorf("%w: %w", ErrNoHandshake, err)
		} else if t.Connected(id) {
			// as the peer announced them; without them, libp2p's error stays
			served, _ := t.host.Peerstore().GetProtocols(id)
			if unserved := p.CheckServed(served); unserved != nil {
				err = unserved
			}
		}

		return fmt.Errorf("%w: %w", ErrNoStream, err)
	}
	defer resetWhenDone(ctx, s)()

	if err := fn(s); err != nil {
		_ = s.Reset()
		if ctx.Err() != nil {
			err = fmt.Errorf("%w: %w", ctx.Err(), err)
		}

		return err
	}

	_ = s.Close()
	return nil
}

// Request sends one request to id and reads the response.
func (t *Transport) Request(ctx context.Context, id peer.ID, p wire.Protocol, request, response wire.Message) error {
	return t.WithStream(ctx, id, p, func(s network.Stream) error {
		r := ResponseReader(s, p) // before the write, which blocks if the peer does not read
		if err := wire.Write(s, request); err != nil {
			return err
		}

		if err := s.CloseWrite(); err != nil {
			return err
		}

		return wire.Read(r, s.Scope(), response)
	})
}

// ResponseReader returns a reader of s. It resets s unless a byte is read within p.FirstByte.
func ResponseReader(s network.Stream, p wire.Protocol) io.Reader {
	if p.FirstByte == 0 {
		return s
	}

	return timedReader{s, time.AfterFunc(p.FirstByte, func() { _ = s.Reset() })}
}

type timedReader struct {
	io.Reader
	timer *time.Timer
}

func (r timedReader) Read(p []byte) (int, error) {
	defer r.timer.Stop()
	return r.Reader.Read(p)
}

// A metered stream counts the bytes read and written.
type metered struct {
	network.Stream
	bytes int64 // owned by the goroutine that serves the stream
}

func (m *metered) Read(p []byte) (int, error) {
	n, err := m.Stream.Read(p)
	m.bytes += int64(n)
	return n, err
}

func (m *metered) Write(p []byte) (int, error) {
	n, err := m.Stream.Write(p)
	m.bytes += int64(n)
	return n, err
}
