// Package livesettings holds the province's signed settings as they currently apply at one node or
// mirror, and applies them to its access tokens, its address filter and rate limit, and its
// configuration. docs/formats/settings.md has the rules.
//
// Settings arrive by several paths and in any order, so the rule for merging them does not depend
// on order. The settings in force consist of the document with the highest number that has been
// seen under the pinned key, and all removals of tokens that have been seen. Both are kept in a
// file that a restore does not replace, so restoring an old backup on this machine does not bring a
// removed token back.
//
// The package uses no network: packages settingsync and home deliver the changes.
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
	// ErrNoAccessEntry is returned when the document in force has no entry with the given name or
	// digest.
	ErrNoAccessEntry = errors.New("no such access entry")
	// ErrNotSaved is returned for a change that is in force, but would not outlast a restart. Save
	// tries again.
	ErrNotSaved = errors.New("cannot save the province settings")
)

// A Snapshot is what is in force at one time. It must not be changed.
type Snapshot struct {
	Document  *settings.SignedDocument // never nil; its number is 0 if there is none
	Removals  []state.Removal
	Access    []access.Principal // the document's entries without the removed ones
	Config    *config.Config     // the startup configuration, plus the settings that apply without a restart
	Stamp     api.SettingsStamp
	ChangedAt trust.Time // when the stamp last changed, or the startup time

	ReplacedCh chan struct{} // closed when another snapshot is in force
}

// A Store holds the settings in force. It is safe for concurrent use.
type Store struct {
	Tokens        *access.Tokens
	AddressFilter *access.AddressFilter

	baseConfig, startupConfig *config.Config // without the shared settings, and with the shared settings as of startup
	pin                       settings.Pin   // its key is nil without settingsKey
	localCopyCreatedAt        trust.Time     // see localCopy.Created
	hadLocalCopy              bool           // at the time of Open
	clock                     func() time.Time
	log                       *slog.Logger
	current                   atomic.Pointer[Snapshot]

	mu      sync.Mutex // orders the changes and their writes; no reader takes it
	isDirty bool
}

// Current returns what is in force.
func (s *Store) Current() *Snapshot { return s.current.Load() }

// Config returns the configuration in force.
func (s *Store) Config() *config.Config { return s.Current().Config }

// SignerID identifies the pinned key and cluster, whose documents share one series of numbers.
func (s *Store) SignerID() trust.Digest {
	return sm3.Sum(fmt.Append(nil, s.baseConfig.SettingsKey, " ", s.pin.ClusterID))
}

// LocalCopyCreatedAt returns the time from which this machine has kept its own copy.
func (s *Store) LocalCopyCreatedAt() trust.Time { return s.localCopyCreatedAt }

func (s *Store) now() trust.Time { return trust.TimeOf(s.clock()) }

// verify is settings.Verify. It recognises the document in force without the cost of verifying a
// signature.
func (s *Store) verify(raw []byte) (*settings.SignedDocument, error) {
	if s.pin.Key == nil {
		return nil, trust.Refuse(trust.UnknownKey,
			"node.yaml has no settingsKey; install a bundle from `hutong province pack`")
	}

	if d := s.Current().Document; d.Number > 0 && bytes.Equal(raw, d.Raw) {
		return d, nil
	}

	return settings.Verify(raw, s.pin)
}

// CheckSignature returns a refusal for a document that the pinned key has not signed for this
// cluster.
func (s *Store) CheckSignature(raw []byte) error {
	_, err := settings.Verify(raw, s.pin)
	return err
}

// configFor returns the configuration that the node would have if it started with doc.
func (s *Store) configFor(doc *settings.SignedDocument) (*config.Config, error) {
	cfg := *s.baseConfig
	if doc.Number == 0 {
		return &cfg, nil
	}

	shared, err := config.ParseShared([]byte(doc.Shared))
	if err == nil {
		err = cfg.ApplySharedSettings(shared)
	}

	if err != nil {
		return nil, trust.Refuse(trust.Malformed,
			"province settings %d: %v; correct settings.yaml and run `hutong province publish`", doc.Number, err)
	}

	return &cfg, nil
}

// Accept puts the document of a client's request in force, and returns it unless it was in force
// already. Refusals: those of settings.Verify, UnknownKey, Rollback, Equivocation,
// api.CodeLocksOut. Error: ErrNotSaved.
func (s *Store) Accept(raw []byte, request *http.Request) (*settings.SignedDocument, error) {
	doc, err := s.verify(raw)
	if err != nil {
		return nil, err
	}

	newConfig, err := s.configFor(doc)
	if err != nil {
		return nil, err
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	switch currentDoc := s.Current().Document; {
	case doc.Digest == currentDoc.Digest:
		return nil, s.saveLocked()
	case doc.Number < currentDoc.Number:
		return nil, trust.Refuse(trust.Rollback, "province settings %d are older than settings %d, which are in force",
			doc.Number, currentDoc.Number)
	case doc.Number == currentDoc.Number:
		return nil, trust.Refuse(trust.Equivocation, "a different settings document with number %d is already in force",
			doc.Number)
	}

	if err := s.checkSenderNotLockedOut(request, newConfig.API); err != nil {
		return nil, err
	}

	return doc, s.mergeLocked(doc, nil)
}

// checkSenderNotLockedOut refuses settings that would prevent their sender from sending a
// correction. Sending settings needs no token, so only the address counts. Merge has no such check:
// once one node has accepted a document, all must follow it.
func (s *Store) checkSenderNotLockedOut(request *http.Request, newAPI config.API) error {
	filter, err := access.NewAddressFilter(newAPI.Allow, 0, 0)
	if err != nil {
		return err
	}

	// api.allow applies at once, but api.trustedProxies only at the next start.
	senderAddr := s.startupConfig.API.Proxies().ClientAddr(request).String()
	if !filter.Allows(senderAddr) {
		return trust.Refuse(api.CodeLocksOut,
			"api.allow would lock out %s, the address that sent these settings; correct settings.yaml and run `hutong province publish`. If this is intended, run `hutong province publish --out FILE`, and then `hutong province publish FILE` from an address that stays allowed",
			senderAddr)
	}

	senderAddrAfterRestart := newAPI.Proxies().ClientAddr(request).String()
	if !filter.Allows(senderAddrAfterRestart) {
		return trust.Refuse(api.CodeLocksOut,
			"after a restart, api.trustedProxies would make these settings appear to come from %s, which api.allow locks out; correct settings.yaml and run `hutong province publish`. If this is intended, bypass the proxy by publishing with a node's own address in --node",
			senderAddrAfterRestart)
	}

	return nil
}

// Merge adds whatever another copy of the settings has and this copy is missing. raw may be empty.
// If raw is refused, the removals are still applied.
func (s *Store) Merge(raw []byte, removals []state.Removal) (err error) {
	var doc *settings.SignedDocument
	if len(raw) > 0 {
		doc, err = s.verify(raw)
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	return errors.Join(err, s.mergeLocked(doc, removals))
}

// RemoveAccessEntries removes the selected entries, and returns their removals.
// Errors: ErrNoAccessEntry, ErrNotSaved.
func (s *Store) RemoveAccessEntries(selection access.Selection, removedBy string) ([]state.Removal, error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	var removals []state.Removal
	matchedEntryIDs := map[string]bool{}
	for _, p := range s.Current().Document.Access {
		if selection.Contains(p) {
			matchedEntryIDs[p.EntryID()] = true
			removals = append(removals, state.Removal{
				Entry:     p.EntryID(),
				Name:      truncateRemovalText(p.Name),
				RemovedBy: truncateRemovalText(removedBy),
				RemovedAt: s.now(),
			})
		}
	}

	if removals == nil {
		return nil, ErrNoAccessEntry
	}

	err := s.mergeLocked(nil, removals)
	return slices.DeleteFunc(slices.Clone(s.Current().Removals), func(r state.Removal) bool {
		return !matchedEntryIDs[r.Entry]
	}), err
}

func truncateRemovalText(text string) string {
	return strings.ToValidUTF8(text[:min(len(text), state.MaxRemovalTextBytes)], "")
}

// mergeLocked applies the changes before it saves them, so that a failing disk does not keep a
// removed token in force. doc may be nil. The caller holds mu.
func (s *Store) mergeLocked(doc *settings.SignedDocument, removals []state.Removal) error {
	old := s.Current()
	next := *old
	if doc != nil && doc.Number > old.Document.Number {
		next.Document = doc
		s.reconfigure(&next)
	}

	next.Removals = state.MergeRemovals(old.Removals, removals)
	if next.Document != old.Document || !slices.Equal(next.Removals, old.Removals) {
		s.installSnapshot(&next)
		s.isDirty = true
		s.log.Info("province settings are in force",
			"number", next.Stamp.Number, "removals", len(next.Removals), "restartFor", next.Stamp.Restart)
	}

	return s.saveLocked()
}

// reconfigure sets the configuration of next from its document, and names the settings that must
// wait for a restart. If this node cannot use the shared settings of a document that another node
// has accepted, the access entries apply without them.
func (s *Store) reconfigure(next *Snapshot) {
	newConfig, err := s.configFor(next.Document)
	if err != nil {
		s.log.Error("keeping the earlier shared settings", "error", err)
		next.Stamp.Restart = []string{api.UnusableSettingsPlaceholder}
		return
	}

	cfg := *s.startupConfig
	cfg.API.MachineTokensOnly = newConfig.API.MachineTokensOnly
	cfg.API.Allow = newConfig.API.Allow
	cfg.API.Rate = newConfig.API.Rate
	cfg.API.Followers = newConfig.API.Followers
	cfg.API.Sharing = withLiveSharingSettings(next.Config.API.Sharing, newConfig.API.Sharing)
	cfg.Services = newConfig.Services
	cfg.Objections = newConfig.Objections
	next.Config = &cfg
	next.Stamp.Restart = cfg.SharedSettings().Differences(newConfig.SharedSettings())
}

// withLiveSharingSettings returns current with those settings of next that apply at once. Keys and
// charsets change together with their tokens, and HolderProvinces decides where personal data is sent.
// Either argument may be nil: turning the dialects on or off needs a restart.
func withLiveSharingSettings(current, next *config.Sharing) *config.Sharing {
	if current == nil {
		return nil
	}

	merged := *current
	if next == nil { // the dialects run until the restart, so their clients' keys must stay
		merged.HolderProvinces = nil
		return &merged
	}

	merged.PublicKey = next.PublicKey
	merged.ClientKeys = next.ClientKeys
	merged.ClientCharsets = next.ClientCharsets
	merged.HolderProvinces = next.HolderProvinces
	return &merged
}

// installSnapshot completes next and puts it in force.
func (s *Store) installSnapshot(next *Snapshot) {
	doc := next.Document
	apiConfig := next.Config.API
	next.Access = settings.RemainingEntries(doc.Access, RemovalsToAPI(next.Removals))
	next.Stamp.Number = doc.Number
	next.Stamp.Digest = doc.Digest
	next.Stamp.Removals = removedEntriesDigest(doc.Access, next.Access)
	next.ChangedAt = s.now()
	next.ReplacedCh = make(chan struct{})

	// A new token must find its encryption key, so the configuration applies first. The stamp, which
	// says that the tokens are in force, changes last.
	interim := *s.Current()
	interim.Config = next.Config
	s.current.Store(&interim)

	s.Tokens.Set(
		access.SettingsInfo{Number: doc.Number, Digest: doc.Digest, MachineTokensOnly: apiConfig.MachineTokensOnly},
		next.Access,
	)
	// package config has checked the ranges
	_ = s.AddressFilter.SetRules(apiConfig.Allow, apiConfig.Rate.PerSecond, apiConfig.Rate.Burst)
	close(s.current.Swap(next).ReplacedCh)
}

// removedEntriesDigest returns zero if nothing is removed. remaining is a subsequence of listed.
func removedEntriesDigest(listed, remaining []access.Principal) trust.Digest {
	var removedIDs []byte
	for _, p := range listed {
		if len(remaining) > 0 && remaining[0].Digest == p.Digest {
			remaining = remaining[1:]
		} else {
			removedIDs = append(removedIDs, p.EntryID()+"\n"...)
		}
	}

	if removedIDs == nil {
		return trust.Digest{}
	}

	return sm3.Sum(removedIDs)
}

// RemovalsToAPI converts removals to their API form.
func RemovalsToAPI(removals []state.Removal) []api.Removal {
	converted := make([]api.Removal, len(removals))
	for i, r := range removals {
		converted[i] = api.Removal{Entry: r.Entry, Name: r.Name, By: r.RemovedBy, At: r.RemovedAt}
	}

	return converted
}

// RemovalsFromAPI is the inverse of RemovalsToAPI.
func RemovalsFromAPI(removals []api.Removal) (converted []state.Removal) {
	for _, r := range removals {
		converted = append(
			converted,
			state.Removal{
				Entry:     truncateRemovalText(r.Entry),
				Name:      truncateRemovalText(r.Name),
				RemovedBy: truncateRemovalText(r.By),
				RemovedAt: r.At,
			},
		)
	}

	return converted
}

// State describes the settings in force, without what only a cluster knows.
func (s *Store) State() api.SettingsState {
	snapshot := s.Current()
	return api.SettingsState{
		InForce: snapshot.Stamp,
		Issued:  snapshot.Document.Issued,
		Entries: len(snapshot.Document.Access),
		Bytes:   len(snapshot.Document.Raw),
	}
}
