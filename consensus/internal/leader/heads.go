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

	"github.com/cenkalti/backoff/v7"
)

// The spacing between the heads of a province that keeps changing. The first change is published
// immediately. The spacing doubles as long as every head is followed by another change.
const (
	minHeadSpacing = 200 * time.Millisecond
	// MaxHeadSpacing is the largest spacing while the other provinces keep up. A revocation must
	// reach a mirror within a second, and only a head carries it there.
	MaxHeadSpacing = 750 * time.Millisecond
	// overloadHeadSpacing is the largest spacing while the other provinces confirm late. Each head
	// costs every receiver a signature and a Raft entry.
	overloadHeadSpacing = 2 * time.Second

	// heartbeatCheckSpacing, times the number of authorities with a heartbeat interval, is the
	// shortest time between two comparisons of the head with their heartbeats. Among 10,000
	// authorities, some become overdue or recover all the time. They then cause at most one head
	// every ten seconds.
	heartbeatCheckSpacing = time.Millisecond

	idleWait = time.Minute
)

// A headSigner issues the heads of the local province. The cluster commits the payload, and then
// the leader signs it. It is not safe for concurrent use.
type headSigner struct {
	*Leader
	attemptsWG    sync.WaitGroup
	attemptDoneCh chan struct{}

	lastAttemptAt        time.Time
	lastHeartbeatCheckAt time.Time
	headSpacing          time.Duration
	spacingBackoff       backoff.BackOff // without jitter, because only the leader signs
	loggedObstacle       string
	loggedFailure        string
	attemptResultCh      chan error // result of the attempt in progress; nil if there is none
	keyServerDownSince   time.Time  // when the key server began to fail every attempt, or zero
}

// newHeadSigner returns a signer for one period of leadership.
func newHeadSigner(l *Leader) *headSigner {
	spacingBackoff := &backoff.ExponentialBackOff{
		InitialInterval: minHeadSpacing,
		MaxInterval:     MaxHeadSpacing,
		Multiplier:      2,
	}
	return &headSigner{
		Leader:         l,
		attemptDoneCh:  make(chan struct{}, 1),
		headSpacing:    minHeadSpacing,
		spacingBackoff: spacingBackoff,
	}
}

// attemptEnded returns a channel that is signalled when an attempt ends.
func (s *headSigner) attemptEnded() <-chan struct{} { return s.attemptDoneCh }

// collectAttemptResult processes the result of an attempt that has ended. The next call to
// signIfDue needs a read transaction that was opened after this call. collectAttemptResult returns
// how long the key server has been unavailable, or 0.
func (s *headSigner) collectAttemptResult() (keyServerDowntime time.Duration) {
	select {
	case err := <-s.attemptResultCh:
		s.finishAttempt(err)
		if !s.keyServerDownSince.IsZero() {
			return time.Since(s.keyServerDownSince)
		}
	default:
	}

	return 0
}

// waitForAttempt waits for the attempt in progress.
func (s *headSigner) waitForAttempt() { s.attemptsWG.Wait() }

// finishAttempt ends an attempt. It logs a failure unless it repeats the previous one.
func (s *headSigner) finishAttempt(err error) {
	s.attemptResultCh = nil
	if !errors.Is(err, sm2sig.ErrUnavailable) {
		s.keyServerDownSince = time.Time{}
	} else if s.keyServerDownSince.IsZero() {
		s.keyServerDownSince = s.lastAttemptAt
	}

	if err == nil {
		s.loggedFailure = ""
		return
	}

	if message := err.Error(); message != s.loggedFailure {
		s.loggedFailure = message
		s.cfg.Logger.Warn("cannot sign a head", "province", s.cfg.LocalProvince, "error", err)
	}
}

// signIfDue starts an attempt if a head is due, and returns how long to wait until the next head is
// due, provided that nothing changes. It does not wait for the attempt, so a slow key does not
// block the leader's loop.
func (s *headSigner) signIfDue(ctx context.Context, tx *state.ReadTx) time.Duration {
	localProvince := tx.View.Provinces[s.cfg.LocalProvince]
	if localProvince == nil || s.attemptResultCh != nil {
		return idleWait
	}

	key, dueIn := s.nextHeadDue(tx, localProvince)
	if key == nil || dueIn > 0 {
		return min(idleWait, dueIn)
	}

	wait := s.headSpacing
	s.recordAttempt(time.Now())
	resultCh := make(chan error, 1)
	s.attemptResultCh = resultCh
	s.attemptsWG.Go(func() {
		resultCh <- s.signHead(ctx, key)
		select {
		case s.attemptDoneCh <- struct{}{}:
		default:
		}
	})

	return wait
}

// recordAttempt records an attempt and adjusts the spacing.
func (s *headSigner) recordAttempt(now time.Time) {
	if now.Sub(s.lastAttemptAt) >= 2*s.headSpacing {
		s.spacingBackoff.Reset()
	}

	s.lastAttemptAt = now
	s.headSpacing = s.spacingBackoff.NextBackOff()
}

// nextHeadDue returns the key for the province's next head and the time until it is due. The key is
// nil if no head may be signed.
func (s *headSigner) nextHeadDue(tx *state.ReadTx, province *registry.Province) (*sm2sig.PrivateKey, time.Duration) {
	key := s.headKey(province.Entry)
	obstacle := signingObstacle(province, key)
	if obstacle != "" && obstacle != s.loggedObstacle {
		s.cfg.Logger.Warn("cannot sign heads for the province", "province", province.Code, "why", obstacle)
	}

	s.loggedObstacle = obstacle
	if obstacle != "" {
		return nil, idleWait
	}

	// The spacing is also at least half the time that the other provinces recently took to confirm
	// a write.
	minWait := max(
		s.headSpacing,
		min(s.backlogLimiter.ConfirmationDelay()/2, overloadHeadSpacing),
	) - time.Since(
		s.lastAttemptAt,
	)
	// checked first, because the read below visits every earlier payload in the memtable
	if isHeadOutdated(tx.View, province) {
		return key, minWait
	}

	pending, err := s.pendingPayload(tx)
	if err != nil {
		return key, minWait // signHead repeats the read and reports the error
	}

	if pending != nil {
		return key, minWait
	}

	if minWait > 0 {
		return key, minWait
	}

	headInterval := time.Duration(province.Entry.EffectiveClocks(tx.View.National.Policy).HeadInterval) * time.Second
	headAge := s.cfg.Clock().Sub(province.Head.Issued.Std())
	return key, min(headInterval-headAge, s.checkHeartbeats(province))
}

// checkHeartbeats returns 0 if the province's head is wrong about which authorities are overdue, and
// otherwise the time until the next check. Heartbeats that do not change who is overdue wait for the
// next regular head.
func (s *headSigner) checkHeartbeats(province *registry.Province) time.Duration {
	intervals := province.List.HeartbeatIntervals
	spacing := time.Duration(len(intervals)) * heartbeatCheckSpacing
	if wait := spacing - time.Since(s.lastHeartbeatCheckAt); wait > 0 {
		return wait
	}

	s.lastHeartbeatCheckAt = time.Now()
	now := s.cfg.Clock()
	checkTime := max(trust.TimeOf(now), province.Head.Issued)

	// Compare with what a new head would say, which is not the truth if the head has too little space.
	runs, _ := registry.HeartbeatRunsAt(checkTime, intervals, province.LocalHeartbeats)
	if !runs.HasSameStates(province.Head.HeartbeatRuns) {
		return 0
	}

	wait := time.Duration(math.MaxInt64)
	for i, heartbeat := range province.LocalHeartbeats {
		if interval := intervals[i].Interval; !heartbeat.IsOverdueAt(interval, checkTime) {
			wait = min(wait, (heartbeat.LatestAt + trust.Time(interval) + 1).Std().Sub(now))
		}
	}

	return wait
}

// signingObstacle returns why no head of p may be signed, or "".
func signingObstacle(p *registry.Province, key *sm2sig.PrivateKey) string {
	switch {
	case p.Entry.Status == national.Withdrawn:
		return "the province is withdrawn"
	case p.Entry.InCompromisedEpoch():
		return "the province's epoch is compromised"
	case key == nil:
		return "none of this node's head keys is in the province's entry in the national list"
	case p.List == nil || p.List.Epoch != p.Entry.Epoch:
		return "the province has no trust list in the current epoch"
	}

	return ""
}

// isHeadOutdated reports whether the state has changed since the last head.
func isHeadOutdated(v *registry.View, p *registry.Province) bool {
	h := p.Head
	return h == nil || h.Epoch != p.Entry.Epoch || h.TrustList.Digest != p.List.Digest ||
		h.Log.Size != p.Log.Size || h.NationalList.Digest != v.National.Digest
}

// headKey returns the key of this node that the province's national entry lists, or nil.
func (s *headSigner) headKey(entry *national.Province) *sm2sig.PrivateKey {
	for _, listedKey := range entry.HeadKeys {
		for _, key := range s.cfg.HeadKeys {
			if key.Public().Equal(listedKey.Key) {
				return key
			}
		}
	}

	return nil
}

func (s *headSigner) pendingPayload(tx *state.ReadTx) ([]byte, error) {
	db, err := tx.StoreView()
	if err != nil {
		return nil, err
	}

	return state.PendingHead(db, s.cfg.LocalProvince)
}

// signHead commits the next payload unless one is pending, signs it and commits the signature.
func (s *headSigner) signHead(ctx context.Context, key *sm2sig.PrivateKey) error {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout())
	defer cancel()

	tx := s.replica.StateSource().ReadTx()
	payload, err := s.pendingPayload(tx)
	payloadIndex := tx.View.AppliedIndex
	_ = tx.Close()
	if err != nil {
		return err
	}

	if payload == nil {
		payload, payloadIndex, err = s.commitPayload(ctx)
		if err != nil {
			return err
		}

		if payload == nil {
			return nil // no head is waiting for a signature
		}
	}

	// The entry with the signature tells the followers that the payload is committed, so their
	// responses add no latency.
	s.replica.Supervisor().Go(func() error {
		s.replica.DivergenceDetector().CompareDigests(context.WithoutCancel(ctx), payloadIndex)
		return nil
	})

	signedHead, err := head.SignPayload(payload, key)
	if err != nil {
		return err
	}

	return s.proposeSignedHead(ctx, signedHead)
}

// commitPayload commits the next payload and returns it with the index of its entry.
func (s *headSigner) commitPayload(ctx context.Context) (payload []byte, index uint64, err error) {
	reply, err := s.Proposer.Commit(ctx, &state.PrepareHead{Now: s.cfg.Now()})
	if err != nil {
		return nil, 0, err
	}

	if err := s.replica.StateSource().WaitApplied(ctx, reply.Index); err != nil {
		return nil, 0, err
	}

	tx := s.replica.StateSource().ReadTx()
	defer tx.Close()

	payload, err = s.pendingPayload(tx)
	return payload, reply.Index, err
}

// proposeSignedHead verifies the signed head, like everything that enters the log, and proposes it.
func (s *headSigner) proposeSignedHead(ctx context.Context, raw []byte) error {
	headDoc, err := head.Read(raw)
	if err != nil {
		return err
	}

	view := s.replica.StateSource().View()
	entry, _, err := view.Member(s.cfg.LocalProvince)
	if err != nil {
		return err
	}

	verifiedHead, err := headDoc.Verify(entry, nil)
	if err != nil {
		return err
	}

	_, err = s.Proposer.Commit(ctx, state.NewSignHead(state.VerificationBasisOf(view), verifiedHead))
	return err
}
