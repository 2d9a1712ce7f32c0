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

// file is the content of the own copy.
type file struct {
	// Created is the first start with this copy. A copy that is older than a restored backup has
	// seen what the backup lacks.
	Created  trust.Time    `json:"created"`
	Envelope []byte        `json:"envelope,omitzero"`
	Removals []api.Removal `json:"removals"`
}

// Path returns the file of the own copy. That of a node lies beside the data directory, which a
// restore replaces.
func Path(cfg *config.Config) string {
	if cfg.Mirror != nil {
		return filepath.Join(cfg.DataDir, "settings-in-force.json")
	}

	return filepath.Clean(cfg.DataDir) + "-settings.json"
}

// Open reads the bundle's document and the own copy. It writes nothing and does not change cfg, so
// it may run beside a running node. clock and log may be nil.
func Open(cfg *config.Config, clock func() time.Time, log *slog.Logger) (s *Store, err error) {
	if clock == nil {
		clock = time.Now
	}

	s = &Store{
		Tokens: access.NewTokens(clock),
		base:   cfg,
		clock:  clock,
		log:    cmp.Or(log, slog.New(slog.DiscardHandler)),
	}
	s.current.Store(&Snapshot{Document: new(settings.Signed), Replaced: make(chan struct{})})
	first := *s.Current()
	if cfg.SettingsKey != "" {
		if err := s.read(&first); err != nil {
			return nil, err
		}
	}

	if s.started, err = s.configure(first.Document); err != nil {
		return nil, fmt.Errorf("%w, then install a bundle of `hutong province pack` here", err)
	}

	if s.AddressFilter, err = access.NewAddressFilter(s.started.API.Allow, 0, 0); err != nil {
		return nil, err
	}

	first.Config = s.started
	s.apply(&first)
	return s, nil
}

// Configure returns cfg with the shared settings that a start would have now.
func Configure(cfg *config.Config) (*config.Config, error) {
	s, err := Open(cfg, nil, nil)
	if err != nil {
		return nil, err
	}

	return s.Config(), nil
}

// read sets the document and the removals of first.
func (s *Store) read(first *Snapshot) error {
	s.pin = settings.Pin{Key: new(sm2sig.PublicKey), Province: s.base.ProvinceCode(), ClusterID: s.base.Cluster.ID}
	if s.pin.Key.UnmarshalText([]byte(s.base.SettingsKey)) != nil {
		return errors.New("settingsKey is not an SM2 public key in base64; install a bundle of `hutong province pack`")
	}

	own, err := readCopy(Path(s.base))
	if err != nil {
		return err
	}

	first.Removals = state.MergeRemovals(Stored(own.Removals), nil)
	s.created = s.now()
	s.unsaved = true

	// otherwise there is no copy, or the settings key has been replaced
	if d, err := s.verify(own.Envelope); err == nil {
		first.Document = d
		s.created = own.Created
		s.kept = true
	}

	path := s.base.Path(config.SettingsFile)
	raw, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) && (s.base.Mirror != nil || first.Document.Number > 0) {
		return nil
	}

	var packed *settings.Signed
	if err == nil {
		packed, err = s.verify(raw)
	}

	if err != nil {
		return fmt.Errorf("reading %s: %w; install a bundle of `hutong province pack`", path, err)
	}

	if packed.Number > first.Document.Number {
		first.Document = packed
	}

	return nil
}

// readCopy returns the zero value if there is no file.
func readCopy(path string) (f file, _ error) {
	raw, err := os.ReadFile(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return f, fmt.Errorf("reading the copy of the province settings: %w; run this as the node's user", err)
	case strictjson.Unmarshal(raw, &f) != nil:
		return f, fmt.Errorf("%s is damaged; delete it, and the other nodes will supply the province settings again",
			path)
	}

	return f, nil
}

// Predates reports whether this machine has a copy that can supply what a backup of a date lacks.
func (s *Store) Predates(backup trust.Time) bool { return s.kept && s.created < backup }

// Save writes the own copy unless it is up to date. The error wraps ErrNotSaved.
func (s *Store) Save() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.save()
}

func (s *Store) save() error {
	if !s.unsaved {
		return nil
	}

	now := s.Current()
	raw, err := strictjson.Marshal(file{s.created, now.Document.Raw, APIRemovals(now.Removals)})
	if err == nil {
		err = atomicfile.Replace(Path(s.base), raw, func(string) error { return nil })
	}

	if s.unsaved = err != nil; s.unsaved {
		return fmt.Errorf("%w: %w", ErrNotSaved, err)
	}

	return nil
}
