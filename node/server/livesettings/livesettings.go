// Package livesettings holds the province's signed settings as they currently apply at one node or
// mirror, and applies them to its access tokens, its address filter and rate limit, and its
// configuration. docs/formats/settings.md has the rules.
//
// Settings arrive by several paths and in any order, so the rule for merging them does not depend
// on order. In force are the document with the highest number that has been seen under the pinned
// key, and all removals of tokens that have been seen. Both are kept in a file that a restore does
// not replace, so restoring an old backup on this machine does not bring a removed token back.
//
// The package uses no network: packages settingsync and home bring the changes.
package livesettings

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/settings"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

var (
	// ErrNoEntry is returned when the document in force has no entry with a name or a digest.
	ErrNoEntry = errors.New("no such access entry")
	// ErrNotSaved is returned for a change that is in force, but would not outlast a restart. Save
	// tries again.
	ErrNotSaved = errors.New("cannot save the province settings")
)

// Unusable stands in api.SettingsStamp.Restart for shared settings that Config.Apply has refused.
const Unusable = "settings that it cannot use (see its log before you restart it)"

// A Snapshot is what is in force at one time. It must not be changed.
type Snapshot struct {
	Document *settings.Signed // never nil; its number is 0 if there is none
	Removals []state.Removal
	Access   []access.Principal // the document's entries without the removed ones
	Config   *config.Config     // that of the start, with the settings that apply at once
	Stamp    api.SettingsStamp
	Since    trust.Time // when the stamp last changed, or the start

	Replaced chan struct{} // closed when another snapshot is in force
}

// A Store holds the settings in force. It is safe for concurrent use.
type Store struct {
	Tokens        *access.Tokens
	AddressFilter *access.AddressFilter

	base, started *config.Config // without shared settings, and with those of the start
	pin           settings.Pin   // its key is nil without settingsKey
	created       trust.Time     // see file.Created
	kept          bool           // Open has found an own copy
	clock         func() time.Time
	log           *slog.Logger
	current       atomic.Pointer[Snapshot]

	mu      sync.Mutex // orders the changes and their writes; no reader takes it
	unsaved bool
}

// Current returns what is in force.
func (s *Store) Current() *Snapshot { return s.current.Load() }

// Config returns the configuration in force.
func (s *Store) Config() *config.Config { return s.Current().Config }

// Signer identifies the pinned key and cluster, whose documents share one series of numbers.
func (s *Store) Signer() trust.Digest {
	return sm3.Sum(fmt.Append(nil, s.base.SettingsKey, " ", s.pin.ClusterID))
}

// Created returns the time from which this machine has kept its own copy.
func (s *Store) Created() trust.Time { return s.created }

func (s *Store) now() trust.Time { return trust.TimeOf(s.clock()) }

// verify is settings.Verify. It recognises the document in force without the cost of a signature.
func (s *Store) verify(raw []byte) (*settings.Signed, error) {
	if s.pin.Key == nil {
		return nil, trust.Refuse(
			trust.UnknownKey,
			"node.yaml has no settingsKey; install a bundle of `hutong province pack`",
		)
	}

	if d := s.Current().Document; d.Number > 0 && bytes.Equal(raw, d.Raw) {
		return d, nil
	}

	return settings.Verify(raw, s.pin)
}

// Check returns the refusal of a document that the pinned key has not signed for this cluster.
func (s *Store) Check(raw []byte) error {
	_, err := settings.Verify(raw, s.pin)
	return err
}

// configure returns the configuration that a start with d would have.
func (s *Store) configure(d *settings.Signed) (*config.Config, error) {
	cfg := *s.base
	if d.Number == 0 {
		return &cfg, nil
	}

	shared, err := config.ParseShared([]byte(d.Shared))
	if err == nil {
		err = cfg.Apply(shared)
	}

	if err != nil {
		return nil, trust.Refuse(
			trust.Malformed,
			"province settings %d: %v; correct settings.yaml and run `hutong province publish`",
			d.Number, err,
		)
	}

	return &cfg, nil
}

// Accept puts the document of a client's request in force, and returns it unless it was in force
// already. Refusals: those of settings.Verify, UnknownKey, Rollback, Equivocation, api.LocksOut.
// Error: ErrNotSaved.
func (s *Store) Accept(raw []byte, from *http.Request) (*settings.Signed, error) {
	d, err := s.verify(raw)
	if err != nil {
		return nil, err
	}

	wanted, err := s.configure(d)
	if err != nil {
		return nil, err
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	switch held := s.Current().Document; {
	case d.Digest == held.Digest:
		return nil, s.save()
	case d.Number < held.Number:
		return nil, trust.Refuse(
			trust.Rollback,
			"province settings %d are older than %d, which are in force",
			d.Number, held.Number,
		)
	case d.Number == held.Number:
		return nil, trust.Refuse(
			trust.Equivocation,
			"another document with number %d is in force",
			d.Number,
		)
	}

	if err := s.checkSender(from, wanted.API); err != nil {
		return nil, err
	}

	return d, s.merge(d, nil)
}

// checkSender refuses settings whose sender could not send a correction. That needs no token, so
// only the address counts. Merge has no such check: once one node has accepted a document, all
// must follow it.
func (s *Store) checkSender(from *http.Request, wanted config.API) error {
	filter, err := access.NewAddressFilter(wanted.Allow, 0, 0)
	if err != nil {
		return err
	}

	// api.allow applies at once, but api.trustedProxies only at the next start.
	sender := s.started.API.Proxies().ClientAddr(from).String()
	if !filter.Allows(sender) {
		return trust.Refuse(
			api.LocksOut,
			"api.allow would lock out %s, from which these settings come; correct settings.yaml and run `hutong province publish`. If you mean it, run `hutong province publish --out FILE`, and then `hutong province publish FILE` from an address that stays allowed",
			sender,
		)
	}

	afterRestart := wanted.Proxies().ClientAddr(from).String()
	if !filter.Allows(afterRestart) {
		return trust.Refuse(
			api.LocksOut,
			"after a restart, api.trustedProxies would make these settings come from %s, which api.allow locks out; correct settings.yaml and run `hutong province publish`. If you mean it, publish without the proxy, with a node's own address in --node",
			afterRestart,
		)
	}

	return nil
}

// Merge takes what another copy has and this one lacks. raw may be empty. If it is refused, the
// removals still count.
func (s *Store) Merge(raw []byte, removals []state.Removal) (err error) {
	var d *settings.Signed
	if len(raw) > 0 {
		d, err = s.verify(raw)
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	return errors.Join(err, s.merge(d, removals))
}

// Remove takes away the entries with a name or a digest, and returns their removals. Errors:
// ErrNoEntry, ErrNotSaved.
func (s *Store) Remove(nameOrDigest, by string) ([]state.Removal, error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	var removals []state.Removal
	matching := map[string]bool{}
	for _, p := range s.Current().Document.Access {
		if p.Name == nameOrDigest || p.Digest == nameOrDigest {
			matching[p.EntryID()] = true
			removals = append(removals, state.Removal{
				Entry:     p.EntryID(),
				Name:      shorten(p.Name),
				RemovedBy: shorten(by),
				RemovedAt: s.now(),
			})
		}
	}

	if removals == nil {
		return nil, ErrNoEntry
	}

	err := s.merge(nil, removals)
	return slices.DeleteFunc(slices.Clone(s.Current().Removals), func(r state.Removal) bool {
		return !matching[r.Entry]
	}), err
}

func shorten(text string) string {
	return strings.ToValidUTF8(text[:min(len(text), state.MaxRemovalTextBytes)], "")
}

// merge applies before it saves, so that a failing disk does not keep a removed token in force. d
// may be nil. The caller holds mu.
func (s *Store) merge(d *settings.Signed, removals []state.Removal) error {
	old := s.Current()
	next := *old
	if d != nil && d.Number > old.Document.Number {
		next.Document = d
		s.reconfigure(&next)
	}

	next.Removals = state.MergeRemovals(old.Removals, removals)
	if next.Document != old.Document || !slices.Equal(next.Removals, old.Removals) {
		s.apply(&next)
		s.unsaved = true
		s.log.Info("province settings are in force",
			"number", next.Stamp.Number, "removals", len(next.Removals), "restartFor", next.Stamp.Restart)
	}

	return s.save()
}

// reconfigure sets the configuration of next from its document, and names the settings that must
// wait for a restart. If this node cannot use the shared settings of a document that another has
// accepted, the access entries apply without them.
func (s *Store) reconfigure(next *Snapshot) {
	wanted, err := s.configure(next.Document)
	if err != nil {
		s.log.Error("keeping the earlier shared settings", "error", err)
		next.Stamp.Restart = []string{Unusable}
		return
	}

	cfg := *s.started
	cfg.API.MachineTokensOnly = wanted.API.MachineTokensOnly
	cfg.API.Allow = wanted.API.Allow
	cfg.API.Rate = wanted.API.Rate
	cfg.API.Followers = wanted.API.Followers
	cfg.Services = wanted.Services
	cfg.Objections = wanted.Objections
	next.Config = &cfg
	next.Stamp.Restart = cfg.SharedSettings().Differences(wanted.SharedSettings())
}

// apply completes next and puts it in force.
func (s *Store) apply(next *Snapshot) {
	d := next.Document
	a := next.Config.API
	next.Access = settings.RemainingEntries(d.Access, APIRemovals(next.Removals))
	next.Stamp.Number = d.Number
	next.Stamp.Digest = d.Digest
	next.Stamp.Removals = digestOfRemoved(d.Access, next.Access)
	next.Since = s.now()
	next.Replaced = make(chan struct{})
	s.Tokens.Set(access.Source{Number: d.Number, Digest: d.Digest, MachineTokensOnly: a.MachineTokensOnly}, next.Access)
	_ = s.AddressFilter.Set(a.Allow, a.Rate.PerSecond, a.Rate.Burst) // package config has checked the ranges
	close(s.current.Swap(next).Replaced)
}

// digestOfRemoved returns zero if nothing is removed. remaining is a subsequence of listed.
func digestOfRemoved(listed, remaining []access.Principal) trust.Digest {
	var text []byte
	for _, p := range listed {
		if len(remaining) > 0 && remaining[0].Digest == p.Digest {
			remaining = remaining[1:]
		} else {
			text = append(text, p.EntryID()+"\n"...)
		}
	}

	if text == nil {
		return trust.Digest{}
	}

	return sm3.Sum(text)
}

// APIRemovals returns removals as the API has them.
func APIRemovals(removals []state.Removal) []api.Removal {
	all := make([]api.Removal, len(removals))
	for i, r := range removals {
		all[i] = api.Removal{Entry: r.Entry, Name: r.Name, By: r.RemovedBy, At: r.RemovedAt}
	}

	return all
}

// Stored is the inverse of Shown.
func Stored(removals []api.Removal) (all []state.Removal) {
	for _, r := range removals {
		all = append(all, state.Removal{Entry: shorten(r.Entry), Name: shorten(r.Name), RemovedBy: shorten(r.By), RemovedAt: r.At})
	}

	return all
}

// State describes the settings in force, without what only a cluster knows.
func (s *Store) State() api.SettingsState {
	now := s.Current()
	return api.SettingsState{InForce: now.Stamp, Issued: now.Document.Issued}
}
