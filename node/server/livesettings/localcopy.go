package livesettings

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/base/atomicfile"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/settings"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

// localCopy is the content of the file in which this machine keeps its copy of the settings.
type localCopy struct {
	// Created is the time of the first start with this copy. A copy that was created before a
	// restored backup was taken has seen the changes that the backup is missing.
	Created  trust.Time    `json:"created"`
	Envelope []byte        `json:"envelope,omitzero"`
	Removals []api.Removal `json:"removals"`
}

// LocalCopyPath returns the path of the local copy. A node keeps its copy next to the data
// directory, because a restore replaces that directory.
func LocalCopyPath(cfg *config.Config) string {
	if cfg.Mirror != nil {
		return filepath.Join(cfg.DataDir, "settings-in-force.json")
	}

	return filepath.Clean(cfg.DataDir) + "-settings.json"
}

// Open reads the bundle's document and the local copy. It writes nothing and does not change cfg,
// so it may be called while a node is running. clock and log may be nil.
func Open(cfg *config.Config, clock func() time.Time, log *slog.Logger) (s *Store, err error) {
	if clock == nil {
		clock = time.Now
	}

	s = &Store{
		Tokens:     access.NewTokens(clock),
		baseConfig: cfg,
		clock:      clock,
		log:        cmp.Or(log, slog.New(slog.DiscardHandler)),
	}
	s.current.Store(&Snapshot{Document: new(settings.SignedDocument), ReplacedCh: make(chan struct{})})
	snapshot := *s.Current()
	if cfg.SettingsKey != "" {
		if err := s.load(&snapshot); err != nil {
			return nil, err
		}
	}

	if s.startupConfig, err = s.configFor(snapshot.Document); err != nil {
		return nil, fmt.Errorf("%w, then install a bundle from `hutong province pack` here", err)
	}

	if s.AddressFilter, err = access.NewAddressFilter(s.startupConfig.API.Allow, 0, 0); err != nil {
		return nil, err
	}

	snapshot.Config = s.startupConfig
	s.installSnapshot(&snapshot)
	return s, nil
}

// EffectiveConfig returns cfg with the shared settings that would apply if the node started now.
func EffectiveConfig(cfg *config.Config) (*config.Config, error) {
	s, err := Open(cfg, nil, nil)
	if err != nil {
		return nil, err
	}

	return s.Config(), nil
}

// load reads the document and the removals from disk into snapshot.
func (s *Store) load(snapshot *Snapshot) error {
	s.pin = settings.Pin{
		Key:       new(sm2sig.PublicKey),
		Province:  s.baseConfig.ProvinceCode(),
		ClusterID: s.baseConfig.Cluster.ID,
	}
	if s.pin.Key.UnmarshalText([]byte(s.baseConfig.SettingsKey)) != nil {
		return errors.New("settingsKey is not an SM2 public key in base64; install a bundle from `hutong province pack`")
	}

	storedCopy, err := readLocalCopy(LocalCopyPath(s.baseConfig))
	if err != nil {
		return err
	}

	snapshot.Removals = state.MergeRemovals(RemovalsFromAPI(storedCopy.Removals), nil)
	s.localCopyCreatedAt = s.now()
	s.isDirty = true

	// Verification fails if there is no copy or the settings key has been replaced.
	if d, err := s.verify(storedCopy.Envelope); err == nil {
		snapshot.Document = d
		s.localCopyCreatedAt = storedCopy.Created
		s.hadLocalCopy = true
	}

	path := s.baseConfig.Path(config.SettingsFile)
	raw, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) && (s.baseConfig.Mirror != nil || snapshot.Document.Number > 0) {
		return nil
	}

	var bundledDoc *settings.SignedDocument
	if err == nil {
		bundledDoc, err = s.verify(raw)
	}

	if err != nil {
		return fmt.Errorf("reading %s: %w; install a bundle from `hutong province pack`", path, err)
	}

	if bundledDoc.Number > snapshot.Document.Number {
		snapshot.Document = bundledDoc
	}

	return nil
}

// readLocalCopy returns the zero value if there is no file.
func readLocalCopy(path string) (storedCopy localCopy, _ error) {
	raw, err := os.ReadFile(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return storedCopy, fmt.Errorf("reading the local copy of the province settings: %w; run this as the node's user",
			err)
	case strictjson.Unmarshal(raw, &storedCopy) != nil:
		return storedCopy, fmt.Errorf("%s is corrupt; delete it, and the other nodes will supply the province settings again",
			path)
	}

	return storedCopy, nil
}

// HasLocalCopyOlderThan reports whether this machine has a local copy that was created before
// backupTime, and so can supply what a backup taken at that time is missing.
func (s *Store) HasLocalCopyOlderThan(backupTime trust.Time) bool {
	return s.hadLocalCopy && s.localCopyCreatedAt < backupTime
}

// Save writes the local copy unless it is up to date. The error wraps ErrNotSaved.
func (s *Store) Save() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.saveLocked()
}

func (s *Store) saveLocked() error {
	if !s.isDirty {
		return nil
	}

	snapshot := s.Current()
	raw, err := strictjson.Marshal(
		localCopy{s.localCopyCreatedAt, snapshot.Document.Raw, RemovalsToAPI(snapshot.Removals)},
	)
	if err == nil {
		err = atomicfile.Replace(LocalCopyPath(s.baseConfig), raw, func(string) error { return nil })
	}

	if s.isDirty = err != nil; s.isDirty {
		return fmt.Errorf("%w: %w", ErrNotSaved, err)
	}

	return nil
}
