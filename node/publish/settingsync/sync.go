// Package settingsync distributes the province's signed settings, and removals of access tokens, among
// the nodes of a cluster (docs/formats/settings.md). Package livesettings holds and applies them.
//
// An operator must be able to remove a stolen token even while the cluster has no quorum. A change
// therefore takes effect at the receiving node at once, before Raft has seen it. The node then
// proposes whatever is missing from the replicated state, and adopts whatever that state has in
// addition. It also sends changes directly to the other members. That spreads them while there is
// no leader, and tells each node which settings the others have.
package settingsync

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/node/server/livesettings"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/progress"
)

const (
	// callSettings passes a copy to another member, and asks what it has in force.
	callSettings = "settings"

	minReconcileInterval = 100 * time.Millisecond // every entry of the Raft log wakes the reader
	exchangeInterval     = 5 * time.Second        // while nothing changes
	exchangeTimeout      = time.Second            // for a member to respond, or a copy to make progress
	proposeTimeout       = 3 * time.Second        // how long a request waits for the cluster to commit

	// mirrorDelaySeconds is how long a mirror may take to follow a change. Mirrors report every ten
	// seconds.
	mirrorDelaySeconds = 30
)

// A Service replicates the settings of one node. The zero value is ready for Feature.
type Service struct {
	host           *feature.Host
	localStore     *livesettings.Store
	mirrorSettings func() []api.SettingsPeer
	log            *slog.Logger

	reconcileMu    sync.Mutex // serialises calls of reconcile
	lastComparison atomic.Pointer[settingsComparison]
	// acknowledgedBackupTime is the value that state.Settings.RestoredBackupTime had when a client
	// last sent a document signed after the restore.
	acknowledgedBackupTime atomic.Int64
	// memberSettingsByID maps the ID of a member to its api.SettingsPeer.
	memberSettingsByID sync.Map
}

// A settingsComparison relates the local copy to the replicated state.
type settingsComparison struct {
	localSnapshot        *livesettings.Snapshot
	clusterWriteCount    uint64
	clusterSettings      state.Settings
	unreplicatedSettings state.PutSettings // what the replicated state does not have
	isReplicated         bool
}

// An exchangeRequest carries a copy of the settings to another member. The zero value only asks
// what that member has in force.
type exchangeRequest struct {
	_        struct{} `cbor:",toarray"`
	Envelope []byte
	Removals []state.Removal
}

// Feature opens and runs s, and serves its routes. mirrorSettings returns what the joined mirrors
// have reported.
func (s *Service) Feature(mirrorSettings func() []api.SettingsPeer) feature.Feature {
	return feature.Feature{
		Step: "reading the replicated province settings",
		Open: func(h *feature.Host) error {
			s.host = h
			s.localStore = h.Settings
			s.mirrorSettings = mirrorSettings
			s.log = h.Log.With("part", "settings")
			return s.reconcile()
		},
		Routes: s.routes,
		Calls: []feature.CallHandler{
			feature.NewCallHandler(
				callSettings,
				func(_ context.Context, req exchangeRequest) (api.SettingsStamp, error) {
					s.mergeSettings(req.Envelope, req.Removals)
					return s.localStore.Current().Stamp, nil
				},
			),
		},
		Run: func(ctx context.Context) error {
			return feature.RunAll(ctx, s.runReconcileLoop, s.runProposeLoop, s.runExchangeLoop)
		},
	}
}

// mergeSettings merges settings into the local copy. It only logs errors, because the sender can do
// nothing about them. A refusal is normal while the settings key is being replaced.
func (s *Service) mergeSettings(envelope []byte, removals []state.Removal) {
	if err := s.localStore.Merge(envelope, removals); err != nil {
		s.log.Warn("cannot update the province settings from the cluster", "error", err)
	}
}

// reconcile merges the replicated state into the local copy, and works out what the replicated
// state is missing.
func (s *Service) reconcile() error {
	s.reconcileMu.Lock()
	defer s.reconcileMu.Unlock()

	var comparison settingsComparison
	prev := s.lastComparison.Load()
	err := s.host.PublishedRegistry.ReadStore(func(r store.Reader) (err error) {
		comparison.clusterWriteCount, err = state.SettingsWriteCount(r)
		if err != nil {
			return err
		}

		if prev != nil && comparison.clusterWriteCount == prev.clusterWriteCount {
			return nil
		}

		comparison.clusterSettings, err = state.LoadSettings(r)
		return err
	})

	switch {
	case err != nil:
		return err
	case prev == nil || comparison.clusterWriteCount != prev.clusterWriteCount:
		s.mergeSettings(
			comparison.clusterSettings.DocumentBy(s.localStore.SignerID()).Raw,
			comparison.clusterSettings.Removals,
		)
	case prev.localSnapshot == s.localStore.Current():
		return nil
	default:
		comparison.clusterSettings = prev.clusterSettings
	}

	comparison.localSnapshot = s.localStore.Current()
	localDoc := comparison.localSnapshot.Document
	clusterDoc := comparison.clusterSettings.DocumentBy(s.localStore.SignerID())
	if localDoc.Number > clusterDoc.Number {
		comparison.unreplicatedSettings.Document = state.SettingsDocument{
			Signer: s.localStore.SignerID(),
			Number: localDoc.Number,
			Digest: localDoc.Digest,
			Raw:    localDoc.Raw,
		}
	}

	if !slices.Equal(comparison.localSnapshot.Removals, comparison.clusterSettings.Removals) {
		comparison.unreplicatedSettings.Removals = comparison.localSnapshot.Removals
	}

	comparison.isReplicated = localDoc.Digest == clusterDoc.Digest && comparison.unreplicatedSettings.Removals == nil
	s.lastComparison.Store(&comparison)
	return nil
}

// runReconcileLoop calls reconcile after each change of the state.
func (s *Service) runReconcileLoop(ctx context.Context) error {
	for {
		stateChangedCh := s.host.RegistryReader.Changed()
		settingsReplacedCh := s.localStore.Current().ReplacedCh
		if err := s.reconcile(); err != nil && ctx.Err() == nil {
			s.log.Warn("reading the replicated province settings", "error", err)
		}

		select {
		case <-stateChangedCh:
		case <-settingsReplacedCh:
		case <-ctx.Done():
		}

		if delay.Sleep(ctx, minReconcileInterval) != nil {
			return nil
		}
	}
}

// proposeUnreplicated replicates whatever the replicated state is missing. Without a leader it
// returns at once.
func (s *Service) proposeUnreplicated(ctx context.Context) error {
	if err := s.reconcile(); err != nil {
		return err
	}

	comparison := s.lastComparison.Load()
	command := comparison.unreplicatedSettings
	backupTime := comparison.clusterSettings.RestoredBackupTime
	if s.localStore.HasLocalCopyOlderThan(backupTime) || int64(backupTime) == s.acknowledgedBackupTime.Load() {
		command.ReconciledBackupTime = backupTime
	}

	if command.Document.Number == 0 && command.Removals == nil && command.ReconciledBackupTime == 0 {
		return nil
	}

	if leader, _, _ := s.host.Registry.Leader(); leader == "" {
		return state.ErrNoLeader
	}

	return errors.Join(s.host.Registry.PutSettings(ctx, command), s.reconcile())
}

// runProposeLoop replicates the changes that no request is waiting for: the bundle's document,
// changes made without a quorum, and changes that a restore has lost. It also retries a failed
// write of the local copy.
func (s *Service) runProposeLoop(ctx context.Context) error {
	return feature.Poll(ctx, time.Second, func(ctx context.Context) bool {
		if err := s.localStore.Save(); err != nil {
			s.log.Error("cannot save the province settings; a restart would lose them", "error", err)
		}

		return s.host.RegistryReader.HasCaughtUp() && s.proposeUnreplicated(ctx) == nil
	})
}

// exchangeSettings asks all members what they have in force. If sendCopy is true, it first gives
// them the local copy.
func (s *Service) exchangeSettings(ctx context.Context, sendCopy bool) {
	var req exchangeRequest
	snapshot := s.localStore.Current()
	if sendCopy {
		req.Envelope = snapshot.Document.Raw
		req.Removals = snapshot.Removals
	}

	ctx, _, cancel := progress.WithTimeout(ctx, exchangeTimeout)
	defer cancel()

	feature.CallAllMembers(
		ctx,
		s.host.Members,
		callSettings,
		req,
		func(memberID string, stamp api.SettingsStamp, err error) {
			if err == nil { // after an error, the next round tries again
				s.memberSettingsByID.Store(
					memberID,
					api.SettingsPeer{Name: memberID, LastContact: s.host.Now(), Has: stamp},
				)
			}
		},
	)
}

func (s *Service) runExchangeLoop(ctx context.Context) error {
	for ctx.Err() == nil {
		snapshot := s.localStore.Current()
		s.exchangeSettings(ctx, slices.ContainsFunc(s.memberSettings(), func(p api.SettingsPeer) bool {
			return p.LastContact.IsZero() || !p.Has.Matches(snapshot.Stamp)
		}))

		select {
		case <-snapshot.ReplacedCh:
		case <-time.After(exchangeInterval):
		case <-ctx.Done():
		}
	}

	return nil
}

// memberSettings returns what was last heard from each of the other members.
func (s *Service) memberSettings() (members []api.SettingsPeer) {
	for _, id := range s.host.Members.OtherMembers() {
		p := api.SettingsPeer{Name: id}
		if entry, ok := s.memberSettingsByID.Load(id); ok {
			p = entry.(api.SettingsPeer)
		}

		members = append(members, p)
	}

	return members
}

// State describes the settings at this node, the other members and the joined mirrors. It does not
// block.
func (s *Service) State() api.SettingsState {
	snapshot := s.localStore.Current()
	comparison := s.lastComparison.Load()
	out := s.localStore.State()
	out.Replicated = comparison.isReplicated && comparison.localSnapshot == snapshot
	out.Restored = comparison.clusterSettings.RestoredBackupTime
	out.Peers = s.memberSettings()
	for _, m := range s.mirrorSettings() {
		m.Following = !m.Has.Matches(snapshot.Stamp) && s.host.Now() < snapshot.ChangedAt+trust.Time(mirrorDelaySeconds)
		out.Peers = append(out.Peers, m)
	}

	return out
}
