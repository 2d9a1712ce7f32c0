package leader

import (
	"context"
	"errors"
	"math"
	"sync"
	"time"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/national"

	"github.com/cenkalti/backoff/v5"
)

// The spacing between the heads of a province that keeps changing. The first change is published
// immediately. The spacing doubles as long as every head is followed by another change.
const (
	minSpacing = 200 * time.Millisecond
	// MaxSpacing is the largest spacing while the other provinces keep up. A revocation must reach
	// a mirror within a second, and only a head carries it there.
	MaxSpacing = 750 * time.Millisecond
	// overloadSpacing is the largest spacing while they confirm late. Each head costs every
	// receiver a signature and a Raft entry.
	overloadSpacing = 2 * time.Second

	idle = time.Minute
)

// A signer issues the heads of the own province. The cluster commits the payload, and then the
// leader signs it. It is not safe for concurrent use.
type signer struct {
	*Leader
	attempts sync.WaitGroup
	finished chan struct{}

	last        time.Time // of the last attempt
	spacing     time.Duration
	spacings    backoff.BackOff // without jitter, because only the leader signs
	obstacle    string          // as last logged
	failure     string          // as last logged
	result      chan error      // of the attempt in progress; nil if there is none
	unavailable time.Time       // since when the key server has failed every attempt; may be zero
}

// newSigner returns a signer for one period of leadership.
func newSigner(l *Leader) *signer {
	spacings := &backoff.ExponentialBackOff{InitialInterval: minSpacing, MaxInterval: MaxSpacing, Multiplier: 2}
	return &signer{Leader: l, finished: make(chan struct{}, 1), spacing: minSpacing, spacings: spacings}
}

// attemptEnded signals that an attempt has ended.
func (s *signer) attemptEnded() <-chan struct{} { return s.finished }

// collect takes the result of an attempt that has ended. The next signIfDue needs a read
// transaction from after this call. collect returns for how long the key server has been
// unavailable, or 0.
func (s *signer) collect() (unavailable time.Duration) {
	select {
	case err := <-s.result:
		s.finish(err)
		if !s.unavailable.IsZero() {
			return time.Since(s.unavailable)
		}
	default:
	}

	return 0
}

// wait waits for the attempt in progress.
func (s *signer) wait() { s.attempts.Wait() }

// finish ends an attempt. It logs a failure unless it repeats the previous one.
func (s *signer) finish(err error) {
	s.result = nil
	if !errors.Is(err, sm2sig.ErrUnavailable) {
		s.unavailable = time.Time{}
	} else if s.unavailable.IsZero() {
		s.unavailable = s.last
	}

	if err == nil {
		s.failure = ""
		return
	}

	if why := err.Error(); why != s.failure {
		s.failure = why
		s.cfg.Logger.Warn("a head was not signed", "province", s.cfg.Own, "error", err)
	}
}

// signIfDue starts an attempt if a head is due, and returns how long to wait until the next one is, if
// nothing changes. It does not wait for the attempt, so a slow key does not block the leader's loop.
func (s *signer) signIfDue(ctx context.Context, tx *state.ReadTx) time.Duration {
	p := tx.View.Provinces[s.cfg.Own]
	if p == nil || s.result != nil {
		return idle
	}

	key, in := s.due(tx, p)
	if key == nil || in > 0 {
		return min(idle, in)
	}

	wait := s.spacing
	s.next(time.Now())
	result := make(chan error, 1)
	s.result = result
	s.attempts.Go(func() {
		result <- s.signHead(ctx, key)
		select {
		case s.finished <- struct{}{}:
		default:
		}
	})

	return wait
}

// next records an attempt and adjusts the spacing.
func (s *signer) next(now time.Time) {
	if now.Sub(s.last) >= 2*s.spacing {
		s.spacings.Reset()
	}

	s.last = now
	s.spacing = s.spacings.NextBackOff()
}

// due returns the key for the province's next head and the time until it is due. The key is nil if
// no head may be signed.
func (s *signer) due(tx *state.ReadTx, p *registry.Province) (*sm2sig.PrivateKey, time.Duration) {
	key := s.headKey(p.Entry)
	why := obstacle(p, key)
	if why != "" && why != s.obstacle {
		s.cfg.Logger.Warn("no heads are signed for a province", "province", p.Code, "why", why)
	}

	s.obstacle = why
	if why != "" {
		return nil, idle
	}

	// Heads are also half as far apart as the other provinces recently needed to confirm a write.
	soonest := max(s.spacing, min(s.backlog.ConfirmationDelay()/2, overloadSpacing)) - time.Since(s.last)
	if behind(tx.View, p) { // before the read, which visits every earlier payload in the memtable
		return key, soonest
	}

	if pending, err := s.pending(tx); err != nil || pending != nil {
		return key, soonest
	}

	interval := time.Duration(p.Entry.EffectiveClocks(tx.View.National.Policy).HeadInterval) * time.Second
	age := s.cfg.Clock().Sub(p.Head.Issued.Std())
	return key, max(soonest, min(interval-age, untilOverdueChanges(p, s.cfg.Clock())))
}

// untilOverdueChanges returns how long p's head stays right about which authorities are overdue, if
// no issuer heartbeat arrives. Other issuer heartbeats wait for the next regular head.
func untilOverdueChanges(p *registry.Province, now time.Time) time.Duration {
	wait := time.Duration(math.MaxInt64)
	published := p.HeadHeartbeats()
	if len(published) != len(p.LocalHeartbeats) {
		return wait
	}

	at := max(trust.TimeOf(now), p.Head.Issued)
	for i, s := range p.LocalHeartbeats {
		interval := p.List.HeartbeatIntervals[i].Interval
		late := s.IsOverdueAt(interval, at)
		if late != published[i].IsOverdueAt(interval, p.Head.Issued) ||
			s.LatestAt.IsZero() != published[i].LatestAt.IsZero() {
			return 0
		}

		if !late {
			wait = min(wait, (s.LatestAt + trust.Time(interval) + 1).Std().Sub(now))
		}
	}

	return wait
}

// obstacle returns why no head of p may be signed, or "".
func obstacle(p *registry.Province, key *sm2sig.PrivateKey) string {
	switch {
	case p.Entry.Status == national.Withdrawn:
		return "it is withdrawn"
	case p.Entry.InCompromisedEpoch():
		return "its epoch is compromised"
	case key == nil:
		return "no head key of this node is in its national entry"
	case p.List == nil || p.List.Epoch != p.Entry.Epoch:
		return "it has no trust list in the current epoch"
	}

	return ""
}

// behind reports whether the state has changed since the last head.
func behind(v *registry.View, p *registry.Province) bool {
	h := p.Head
	return h == nil || h.Epoch != p.Entry.Epoch || h.TrustList.Digest != p.List.Digest ||
		h.Log.Size != p.Log.Size || h.NationalList.Digest != v.National.Digest
}

// headKey returns the key of this node that the province's national entry lists, or nil.
func (s *signer) headKey(entry *national.Province) *sm2sig.PrivateKey {
	for _, listed := range entry.HeadKeys {
		for _, key := range s.cfg.HeadKeys {
			if key.Public().Equal(listed.Key) {
				return key
			}
		}
	}

	return nil
}

func (s *signer) pending(tx *state.ReadTx) ([]byte, error) {
	v, err := tx.Database()
	if err != nil {
		return nil, err
	}

	return state.Pending(v, s.cfg.Own)
}

// signHead commits the next payload unless one is pending, signs it and commits the signature.
func (s *signer) signHead(ctx context.Context, key *sm2sig.PrivateKey) error {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout())
	defer cancel()

	tx := s.core.Source().ReadTx()
	payload, err := s.pending(tx)
	made := tx.View.AppliedIndex
	tx.Close()
	if err != nil {
		return err
	}

	if payload == nil {
		if payload, made, err = s.commitPayload(ctx); err != nil || payload == nil {
			return err
		}
	}

	// The entry with the signature tells the followers that the payload is committed, so their
	// responses add no latency.
	s.core.Supervisor().Go(func() error {
		s.core.Agreement().Compare(context.WithoutCancel(ctx), made)
		return nil
	})

	raw, err := head.SignPayload(payload, key)
	if err != nil {
		return err
	}

	return s.proposeSigned(ctx, raw)
}

// commitPayload commits the next payload and returns it with the index of its entry.
func (s *signer) commitPayload(ctx context.Context) (payload []byte, made uint64, err error) {
	reply, err := s.Proposer.Commit(ctx, &state.PrepareHead{Now: s.cfg.Now()})
	if err != nil {
		return nil, 0, err
	}

	if err := s.core.Source().WaitApplied(ctx, reply.Index); err != nil {
		return nil, 0, err
	}

	tx := s.core.Source().ReadTx()
	defer tx.Close()

	payload, err = s.pending(tx)
	return payload, reply.Index, err
}

// proposeSigned proposes the signed head. It verifies it first, like everything that enters the log.
func (s *signer) proposeSigned(ctx context.Context, raw []byte) error {
	h, err := head.Read(raw)
	if err != nil {
		return err
	}

	v := s.core.Source().View()
	entry, _, err := v.Member(s.cfg.Own)
	if err != nil {
		return err
	}

	verified, err := h.Verify(entry, nil)
	if err != nil {
		return err
	}

	_, err = s.Proposer.Commit(ctx, state.NewSignHead(state.BasisOf(v), verified))
	return err
}
