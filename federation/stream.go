package federation

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"

	"github.com/hutong-project/hutong/trust"
)

var errNotAdmitted = errors.New("peer is not admitted")

// A caller is the admitted peer at the other end of a stream.
type caller struct {
	id      peer.ID
	home    trust.Province // that what it tells is put down to
	account account        // that its streams are booked on
}

// serve answers c's streams. A stream of a peer that is not admitted, or beyond the bounds, is reset unread; one that
// handle returns an error for is reset, counted, and disturbs no other.
func (n *Node) serve(c conversation, handle func(context.Context, caller, network.Stream) error) {
	n.host.SetStreamHandler(c.id, func(s network.Stream) {
		if !n.begin() {
			_ = s.Reset()
			return
		}
		defer n.running.Done()
		id := s.Conn().RemotePeer()
		a := n.gate.current.Load()
		home, admitted := a.home(id)
		if !admitted {
			n.turnAway(s, turnedNotAdmitted)
			return
		}
		from := caller{id, home, a.peers[id].account}
		if !n.budgets.begin(id, from.account, time.Now()) {
			n.turnAway(s, turnedOverBudget)
			return
		}
		leave, ok := n.streams.enter(c, id, from.account)
		if !ok {
			n.turnAway(s, turnedBusy)
			return
		}
		defer leave()
		ctx, release := guard(n.ctx, s, c.patience)
		defer release()
		counted := &metered{Stream: s}
		err := handle(ctx, from, counted)
		n.budgets.used(id, from.account, counted.bytes, time.Now())
		if err != nil {
			reason := reasonFor(ctx, err)
			n.turnAway(s, reason)
			n.log.Debug("resetting a stream", "protocol", c.id, "peer", id, "province", home, "reason", reason, "error", err)
			return
		}
		_ = s.Close()
		n.peers.book(id, nil, time.Now())
	})
}

func (n *Node) turnAway(s network.Stream, reason string) {
	n.metrics.turnAway(reason)
	_ = s.Reset()
}

func reasonFor(ctx context.Context, err error) string {
	if refusal, ok := trust.AsRefusal(err); ok {
		if refusal.Code == trust.TooLarge {
			return turnedOversize
		}
		return turnedMalformed
	}
	switch {
	case errors.Is(err, ErrBusy):
		return turnedBusy
	case errors.Is(ctx.Err(), context.DeadlineExceeded), errors.Is(err, os.ErrDeadlineExceeded):
		return turnedSlow
	}
	return turnedBroken
}

// guard bounds a stream in time: at the deadline, or when ctx ends, it is reset, which ends every read and write. The
// deadline is set on the stream, too, because a reset may have to wait for a connection that takes nothing.
func guard(ctx context.Context, s network.Stream, patience time.Duration) (bounded context.Context, release func()) {
	bounded, cancel := context.WithTimeout(ctx, patience)
	deadline, _ := bounded.Deadline()
	_ = s.SetDeadline(deadline)
	stop := context.AfterFunc(bounded, func() { _ = s.Reset() })
	return bounded, func() {
		stop()
		cancel()
	}
}

// talk opens a stream of c to id, lets say use it, and books the outcome: a peer counts as connected when say got its
// answer. ctx and c.patience bound it.
func (n *Node) talk(ctx context.Context, id peer.ID, c conversation, say func(context.Context, network.Stream) error) error {
	if !n.begin() {
		return ErrClosed
	}
	defer n.running.Done()
	ctx, cancel := n.within(ctx, c.patience)
	defer cancel()
	home, admitted := n.gate.current.Load().home(id)
	if !admitted {
		return fmt.Errorf("calling %s: %w", id, errNotAdmitted)
	}
	err := n.openAndSay(ctx, id, c, say)
	if errors.Is(err, errNoHandshake) {
		n.log.Warn("a province cannot be reached", "province", home, "why", errNoHandshake.Error())
	}
	n.peers.book(id, err, time.Now())
	if err != nil {
		return fmt.Errorf("calling %s for %s: %w", id, c.id, err)
	}
	return nil
}

func (n *Node) openAndSay(ctx context.Context, id peer.ID, c conversation, say func(context.Context, network.Stream) error) error {
	n.forgetBackoff(id)
	s, err := n.host.NewStream(network.WithDialPeerTimeout(ctx, dialTimeout+time.Second), id, c.id) // later than the dial itself, which says why
	if err != nil {
		if strings.Contains(err.Error(), noHandshake) {
			err = fmt.Errorf("%w: %w", errNoHandshake, err)
		}
		return err
	}
	ctx, release := guard(ctx, s, c.patience)
	defer release()
	if err := say(ctx, s); err != nil {
		_ = s.Reset()
		if ctx.Err() != nil {
			err = fmt.Errorf("%w: %w", ctx.Err(), err)
		}
		return err
	}
	_ = s.Close()
	return nil
}

// noHandshake is what libp2p says, which has no error of its own for it, when somebody listens at the peer's address and no handshake comes about. Under
// another network key each side reads noise: a wrong length, the end of the connection or nothing at all.
const noHandshake = "failed to negotiate security protocol"

var errNoHandshake = errors.New("it listens, and no handshake comes about: its federation.networkKey may differ from this node's, or it turns this node away")

// forgetBackoff has a peer dialled although earlier dials failed. libp2p would wait up to five minutes after a long
// partition; pushes and exchanges have a pace of their own.
func (n *Node) forgetBackoff(id peer.ID) {
	if n.connected(id) {
		return
	}
	if swarm, ok := n.host.Network().(interface{ Backoff() *swarm.DialBackoff }); ok {
		swarm.Backoff().Clear(id)
	}
}

// ask sends one request and reads its one answer.
func (n *Node) ask(ctx context.Context, id peer.ID, c conversation, request, reply message) error {
	return n.talk(ctx, id, c, func(_ context.Context, s network.Stream) error {
		answer := c.awaken(s) // from now on: a peer may also fall silent by not reading the question
		if err := writeFrame(s, request); err != nil {
			return err
		}
		if err := s.CloseWrite(); err != nil {
			return err
		}
		return readFrame(answer, s.Scope(), reply)
	})
}

// awaken returns a reader of s that resets s when its first byte does not come within c.silence.
func (c conversation) awaken(s network.Stream) io.Reader {
	if c.silence == 0 {
		return s
	}
	return &expectant{s, time.AfterFunc(c.silence, func() { _ = s.Reset() })}
}

type expectant struct {
	network.Stream
	alarm *time.Timer
}

func (e *expectant) Read(p []byte) (int, error) {
	n, err := e.Stream.Read(p)
	e.alarm.Stop()
	return n, err
}

// within returns ctx bounded by patience and by the node's own life.
func (n *Node) within(ctx context.Context, patience time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	stop := context.AfterFunc(n.ctx, cancel)
	return ctx, func() {
		stop()
		cancel()
	}
}

// streamCounts counts the streams that peers hold open. The zero value is ready.
type streamCounts struct {
	mu   sync.Mutex
	open map[streamKey]int
}

// A streamKey is a peer, or an account, in one conversation.
type streamKey struct {
	conversation string
	who          string
}

// enter books one stream, unless the peer or its account is at its bound.
func (s *streamCounts) enter(c conversation, id peer.ID, on account) (leave func(), ok bool) {
	byPeer := streamKey{string(c.id), string(id)}
	byAccount := streamKey{string(c.id), "account " + string(on)}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.open[byPeer] >= c.perPeer || s.open[byAccount] >= c.perProvince {
		return nil, false
	}
	if s.open == nil {
		s.open = make(map[streamKey]int)
	}
	s.open[byPeer]++
	s.open[byAccount]++
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		for _, key := range []streamKey{byPeer, byAccount} {
			if s.open[key]--; s.open[key] == 0 {
				delete(s.open, key)
			}
		}
	}, true
}
