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

// ErrHandshakeFailed is returned when a peer accepts a TCP connection but the security handshake
// fails.
var ErrHandshakeFailed = errors.New(
	"the peer is listening but the handshake failed: either only one side uses TLCP, or the peer rejects this node",
)

// ErrNoStream is returned when a stream cannot be opened. The peer has then received nothing.
var ErrNoStream = errors.New("cannot open a stream")

// handshakeFailureText is libp2p's error message for a failed handshake, for which libp2p has no
// sentinel error.
const handshakeFailureText = "failed to negotiate security protocol"

// unlistedPeersAccount is the account of the peers that offer a node its first national list. Peer
// ids cost nothing, so they also share the budget of one peer.
const unlistedPeersAccount admission.Account = "strangers"

// A Caller is the peer that opened a stream. It is admitted, except in an offer to a node without a
// national list.
type Caller struct {
	ID       peer.ID
	Province trust.Province // see admission.PeerSet.ProvinceOf
	Account  admission.Account
	Scope    wire.Scope // accounts for memory until the stream ends
}

// Handle serves a protocol that has one request and one response.
func Handle[Req any, ReqPtr interface {
	*Req
	wire.Message
}](t *Transport, proto wire.Protocol, respond func(context.Context, Caller, ReqPtr) (wire.Message, error)) {
	t.Serve(proto, func(ctx context.Context, caller Caller, stream network.Stream) error {
		request := ReqPtr(new(Req))
		if err := wire.Read(stream, caller.Scope, request); err != nil {
			return err
		}

		response, err := respond(ctx, caller, request)
		if err != nil {
			return err
		}

		return wire.Write(stream, response)
	})
}

// A Handler serves one stream. If it returns an error, the stream is reset and counted as rejected.
type Handler func(context.Context, Caller, network.Stream) error

// Serve registers the handler of a protocol. A stream is reset unread if its peer is not admitted
// or exceeds a limit.
func (t *Transport) Serve(proto wire.Protocol, handler Handler) {
	t.host.SetStreamHandler(proto.ID, func(s network.Stream) {
		if !t.beginWork() {
			_ = s.Reset()
			return
		}

		defer t.activeWork.Done()
		if reason := t.serveStream(proto, s, handler); reason != "" {
			t.onReject(reason)
			_ = s.Reset()
		}
	})
}

// serveStream returns the reason for rejecting the stream, or "" after serving and closing it.
func (t *Transport) serveStream(proto wire.Protocol, stream network.Stream, handler Handler) (rejectReason string) {
	id := stream.Conn().RemotePeer()
	admittedSet := t.AdmittedSet()
	province, isAdmitted := admittedSet.ProvinceOf(id)
	caller := Caller{id, province, unlistedPeersAccount, stream.Scope()}
	budgetPeerID := peer.ID(unlistedPeersAccount)
	if isAdmitted {
		caller.Account = admittedSet.Peers[id].Account
		budgetPeerID = id
	} else if !admittedSet.AllowsAnyPeer || proto.ID != wire.OfferProtocol.ID {
		return admission.ReasonNotAdmitted
	}

	budgets := &t.budgets
	if proto.ID == wire.QueryProtocol.ID {
		budgets = &t.queryBudgets
	}

	if !budgets.TryChargeStream(budgetPeerID, caller.Account, time.Now()) {
		return admission.ReasonOverBudget
	}

	release, ok := t.streamLimiter.Acquire(proto, id, caller.Account)
	if !ok {
		return admission.ReasonBusy
	}

	defer release()

	ctx, cancel := context.WithTimeout(t.ctx, proto.Timeout)
	defer cancel()
	defer resetWhenDone(ctx, stream)()

	metered := &meteredStream{Stream: stream}
	err := handler(ctx, caller, metered)
	budgets.ChargeBytes(budgetPeerID, caller.Account, metered.byteCount, time.Now())
	if err != nil {
		rejectReason = rejectionReason(ctx, err)
		t.log.Debug("resetting a stream",
			"protocol", proto.ID, "peer", id, "province", province, "reason", rejectReason, "error", err)
		return rejectReason
	}

	_ = stream.Close()
	t.recordStreamResult(id, nil)
	return ""
}

func rejectionReason(ctx context.Context, err error) string {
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

// resetWhenDone resets s when ctx is done. It also sets the deadline on s, because a reset may
// block on a stalled connection.
func resetWhenDone(ctx context.Context, s network.Stream) (stop func() bool) {
	deadline, _ := ctx.Deadline()
	_ = s.SetDeadline(deadline)
	return context.AfterFunc(ctx, func() { _ = s.Reset() })
}

// WithStream opens a stream to id, calls fn with it, and records whether the peer responded. ctx
// and proto.Timeout bound the stream. The peer must be admitted. An offer may also go to an
// excluded peer, which is disconnected afterwards.
func (t *Transport) WithStream(
	ctx context.Context,
	id peer.ID,
	proto wire.Protocol,
	fn func(network.Stream) error,
) error {
	if !t.beginWork() {
		return ErrClosed
	}

	defer t.activeWork.Done()

	ctx, cancel := context.WithTimeout(ctx, proto.Timeout)
	defer cancel()
	defer context.AfterFunc(t.ctx, cancel)()

	admittedSet := t.AdmittedSet()
	if proto.ID == wire.OfferProtocol.ID {
		admittedSet = admittedSet.DialSetFor(id)
		defer t.disconnectUnlessAdmitted(id)
	}

	province, isAdmitted := admittedSet.ProvinceOf(id)
	if !isAdmitted {
		return fmt.Errorf("calling %s: peer is not admitted", id)
	}

	err := t.runStream(ctx, id, proto, fn)
	if errors.Is(err, ErrHandshakeFailed) && t.AdmittedSet().Peers[id] != nil {
		t.log.Warn("a province cannot be reached", "province", province, "why", ErrHandshakeFailed.Error())
	}

	t.recordStreamResult(id, err)
	if err != nil {
		return fmt.Errorf("calling %s for %s: %w", id, proto.ID, err)
	}

	return nil
}

func (t *Transport) runStream(
	ctx context.Context,
	id peer.ID,
	proto wire.Protocol,
	fn func(network.Stream) error,
) error {
	// libp2p backs off for up to five minutes after a long network partition. Pushes and exchanges
	// have their own pacing.
	if peerSwarm, ok := t.host.Network().(*swarm.Swarm); ok && !t.IsConnected(id) {
		peerSwarm.Backoff().Clear(id)
	}

	// The extra second lets the dial fail first, with a more specific error.
	stream, err := t.host.NewStream(network.WithDialPeerTimeout(ctx, DialTimeout+time.Second), id, proto.ID)
	if err != nil {
		if strings.Contains(err.Error(), handshakeFailureText) {
			err = fmt.Errorf("%w: %w", ErrHandshakeFailed, err)
		} else if t.IsConnected(id) {
			// These are the protocols that the peer announced. If they are unknown, libp2p's error
			// is kept.
			peerProtocols, _ := t.host.Peerstore().GetProtocols(id)
			if versionErr := proto.CheckPeerVersion(peerProtocols); versionErr != nil {
				err = versionErr
			}
		}

		return fmt.Errorf("%w: %w", ErrNoStream, err)
	}
	defer resetWhenDone(ctx, stream)()

	if err := fn(stream); err != nil {
		_ = stream.Reset()
		if ctx.Err() != nil {
			err = fmt.Errorf("%w: %w", ctx.Err(), err)
		}

		return err
	}

	_ = stream.Close()
	return nil
}

// Request sends one request to id and reads the response.
func (t *Transport) Request(
	ctx context.Context,
	id peer.ID,
	proto wire.Protocol,
	request, response wire.Message,
) error {
	return t.WithStream(ctx, id, proto, func(s network.Stream) error {
		r := ResponseReader(s, proto) // before the write, which blocks if the peer does not read
		if err := wire.Write(s, request); err != nil {
			return err
		}

		if err := s.CloseWrite(); err != nil {
			return err
		}

		return wire.Read(r, s.Scope(), response)
	})
}

// ResponseReader returns a reader of s. It resets s unless a byte is read within
// proto.FirstByteTimeout.
func ResponseReader(s network.Stream, proto wire.Protocol) io.Reader {
	if proto.FirstByteTimeout == 0 {
		return s
	}

	return firstByteReader{s, time.AfterFunc(proto.FirstByteTimeout, func() { _ = s.Reset() })}
}

type firstByteReader struct {
	io.Reader
	timer *time.Timer
}

func (r firstByteReader) Read(p []byte) (int, error) {
	defer r.timer.Stop()
	return r.Reader.Read(p)
}

// A meteredStream counts the bytes read and written.
type meteredStream struct {
	network.Stream
	byteCount int64 // owned by the goroutine that serves the stream
}

func (m *meteredStream) Read(p []byte) (int, error) {
	n, err := m.Stream.Read(p)
	m.byteCount += int64(n)
	return n, err
}

func (m *meteredStream) Write(p []byte) (int, error) {
	n, err := m.Stream.Write(p)
	m.byteCount += int64(n)
	return n, err
}
