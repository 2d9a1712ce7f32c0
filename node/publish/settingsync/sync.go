// Package settingsync distributes the province's signed settings, and removals of access tokens, among
// the nodes of a cluster (docs/formats/settings.md). Package livesettings holds and applies them.
//
// An operator must be able to remove a stolen token even while the cluster has no quorum. A change
// therefore takes effect at the receiving node at once, before Raft has seen it. The node then
// proposes whatever the replicated state lacks, and takes over whatever that state has in addition.
// It also sends changes directly to the other members. That spreads them while there is no leader,
// and tells each node which settings the others have.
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
)

const (
	// callSettings passes a copy to another member, and asks what it has in force.
	callSettings = "settings"

	readEvery     = 100 * time.Millisecond // at most; every entry of the Raft log wakes the reader
	exchangeEvery = 5 * time.Second        // without a change
	exchangeWait  = time.Second            // for a member
	proposeWait   = 3 * time.Second        // for the cluster to commit

	// mirrorDelay is how long a mirror may take to follow a change, in seconds. Mirrors report
	// every ten.
	mirrorDelay = 30
)

// A Service replicates the settings of one node. The zero value is ready for Feature.
type Service struct {
	host    *feature.Host
	own     *livesettings.Store
	mirrors func() []api.SettingsPeer
	log     *slog.Logger

	reading  sync.Mutex // orders the calls of read
	compared atomic.Pointer[comparison]
	// the value of state.Settings.Restored when a client last sent a document that was signed after
	// the restore
	renewed atomic.Int64
	// id → api.SettingsPeer
	members sync.Map
}

// A comparison relates the own copy to the replicated state.
type comparison struct {
	own        *livesettings.Snapshot
	writes     uint64
	held       state.Settings
	lacking    state.PutSettings // what the state lacks
	replicated bool
}

// A transfer is a copy for another member. The zero value only asks.
type transfer struct {
	_        struct{} `cbor:",toarray"`
	Envelope []byte
	Removals []state.Removal
}

// Feature opens and runs s, and serves its routes. mirrors returns what the joined mirrors have
// reported.
func (s *Service) Feature(mirrors func() []api.SettingsPeer) feature.Feature {
	return feature.Feature{
		Step: "reading the replicated province settings",
		Open: func(h *feature.Host) error {
			s.host = h
			s.own = h.Settings
			s.mirrors = mirrors
			s.log = h.Log.With("part", "settings")
			return s.read()
		},
		Routes: s.routes,
		Calls: []feature.Call{
			feature.Serve(callSettings, func(_ context.Context, t transfer) (api.SettingsStamp, error) {
				s.merge(t.Envelope, t.Removals)
				return s.own.Current().Stamp, nil
			}),
		},
		Run: func(ctx context.Context) error {
			return feature.Together(ctx, s.follow, s.keepProposing, s.keepExchanging)
		},
	}
}

// merge logs its errors, because the sender can do nothing about them. A refusal is normal while
// the settings key is being replaced.
func (s *Service) merge(envelope []byte, removals []state.Removal) {
	if err := s.own.Merge(envelope, removals); err != nil {
		s.log.Warn("taking the province settings of the cluster", "error", err)
	}
}

// read takes what the replicated state has, and finds what it lacks.
func (s *Service) read() error {
	s.reading.Lock()
	defer s.reading.Unlock()

	var c comparison
	last := s.compared.Load()
	err := s.host.Published.ReadNotes(func(r store.Reader) (err error) {
		if c.writes, err = state.SettingsWriteCount(r); err != nil || (last != nil && c.writes == last.writes) {
			return err
		}

		c.held, err = state.LoadSettings(r)
		return err
	})

	switch {
	case err != nil:
		return err
	case last == nil || c.writes != last.writes:
		s.merge(c.held.DocumentBy(s.own.Signer()).Raw, c.held.Removals)
	case last.own == s.own.Current():
		return nil
	default:
		c.held = last.held
	}

	c.own = s.own.Current()
	d := c.own.Document
	held := c.held.DocumentBy(s.own.Signer())
	if d.Number > held.Number {
		c.lacking.Document = state.SettingsDocument{
			Signer: s.own.Signer(),
			Number: d.Number,
			Digest: d.Digest,
			Raw:    d.Raw,
		}
	}

	if !slices.Equal(c.own.Removals, c.held.Removals) {
		c.lacking.Removals = c.own.Removals
	}

	c.replicated = d.Digest == held.Digest && c.lacking.Removals == nil
	s.compared.Store(&c)
	return nil
}

// follow calls read after each change of the state.
func (s *Service) follow(ctx context.Context) error {
	for {
		changed := s.host.Source.Changed()
		replaced := s.own.Current().Replaced
		if err := s.read(); err != nil && ctx.Err() == nil {
			s.log.Warn("reading the replicated province settings", "error", err)
		}

		select {
		case <-changed:
		case <-replaced:
		case <-ctx.Done():
		}

		if delay.Sleep(ctx, readEvery) != nil {
			return nil
		}
	}
}

// propose replicates what the state lacks. Without a leader it returns at once.
func (s *Service) propose(ctx context.Context) error {
	if err := s.read(); err != nil {
		return err
	}

	c := s.compared.Load()
	put := c.lacking
	if backup := c.held.RestoredBackupTime; s.own.Predates(backup) || int64(backup) == s.renewed.Load() {
		put.ReconciledBackupTime = backup
	}

	if put.Document.Number == 0 && put.Removals == nil && put.ReconciledBackupTime == 0 {
		return nil
	}

	if leader, _, _ := s.host.Registry.Leader(); leader == "" {
		return state.ErrNoLeader
	}

	ctx, cancel := context.WithTimeout(ctx, proposeWait)
	defer cancel()

	return errors.Join(s.host.Registry.PutSettings(ctx, put), s.read())
}

// keepProposing is for the changes that no request waits for: the bundle's document, those made without
// a quorum, and those that a restore has lost. It also repeats a failed write of the own copy.
func (s *Service) keepProposing(ctx context.Context) error {
	return feature.Poll(ctx, time.Second, func(ctx context.Context) bool {
		if err := s.own.Save(); err != nil {
			s.log.Error("a restart would lose province settings", "error", err)
		}

		return s.host.Source.CaughtUp() && s.propose(ctx) == nil
	})
}

// exchange asks all members what they have in force. With send, it first gives them the own copy.
func (s *Service) exchange(ctx context.Context, send bool) {
	var t transfer
	own := s.own.Current()
	if send {
		t.Envelope = own.Document.Raw
		t.Removals = own.Removals
	}

	ctx, cancel := context.WithTimeout(ctx, exchangeWait)
	defer cancel()

	feature.AskAll(ctx, s.host.Members, callSettings, t, func(from string, has api.SettingsStamp, err error) {
		if err == nil { // the next round tries again
			s.members.Store(from, api.SettingsPeer{Name: from, LastContact: s.host.Now(), Has: has})
		}
	})
}

func (s *Service) keepExchanging(ctx context.Context) error {
	for ctx.Err() == nil {
		own := s.own.Current()
		s.exchange(ctx, slices.ContainsFunc(s.peers(), func(p api.SettingsPeer) bool {
			return p.LastContact.IsZero() || !p.Has.Matches(own.Stamp)
		}))

		select {
		case <-own.Replaced:
		case <-time.After(exchangeEvery):
		case <-ctx.Done():
		}
	}

	return nil
}

// peers returns what was last heard from each other member.
func (s *Service) peers() (all []api.SettingsPeer) {
	for _, id := range s.host.Members.Others() {
		p := api.SettingsPeer{Name: id}
		if heard, ok := s.members.Load(id); ok {
			p = heard.(api.SettingsPeer)
		}

		all = append(all, p)
	}

	return all
}

// State describes the settings at this node, the other members and the joined mirrors. It does not
// wait.
func (s *Service) State() api.SettingsState {
	own := s.own.Current()
	c := s.compared.Load()
	out := s.own.State()
	out.Replicated = c.replicated && c.own == own
	out.Restored = c.held.RestoredBackupTime
	out.Peers = s.peers()
	for _, m := range s.mirrors() {
		m.Following = !m.Has.Matches(own.Stamp) && s.host.Now() < own.Since+trust.Time(mirrorDelay)
		out.Peers = append(out.Peers, m)
	}

	return out
}
