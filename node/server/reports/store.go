// Package reports keeps the latest report of each of a cluster's clients, such as its mirrors and
// its connectors. Any node takes a report, saves it in a file, and copies newer ones from the other
// members.
//
// Reports are not part of the Raft state, so they need no leader, and no verdict may depend on one.
// A report is lost if its node is destroyed before another member has copied it.
package reports

import (
	"encoding/json"
	"log/slog"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/hutong-project/hutong/node/base/atomicfile"
	"github.com/hutong-project/hutong/trust"
)

// maxClockLead is how far in the future a report may be dated. A report from a node whose clock is
// further ahead would hide all later ones.
const maxClockLead = time.Minute

// A Report is stored and copied as JSON, so that nodes of different releases can read it. It must
// not change once it is in a Store.
type Report[R any] interface {
	// ReceivedAt returns when a node took the report.
	ReceivedAt() trust.Time
	// IsNewerThan reports whether the report replaces other.
	IsNewerThan(other R) bool
	// IsWellFormed reports whether a decoded report can be used. It is called before the other methods.
	IsWellFormed() bool
}

// Config configures a Store. All fields but MinSavePause are required.
type Config[R any] struct {
	File string
	// MinSavePause is the least time between two writes of File. It grows with the number of reports.
	MinSavePause time.Duration
	// IsObsolete reports whether a report should be forgotten. It must not call the Store.
	IsObsolete func(key string, report R) bool

	Members      Members
	SyncInterval time.Duration // between two rounds of copying
	Now          func() trust.Time
	Logger       *slog.Logger
}

// A Store holds the latest report under each key. It is safe for concurrent use.
type Store[R Report[R]] struct {
	cfg Config[R]
	// instance tells this process's versions from those before a restart.
	instance uint64

	mu      sync.RWMutex
	entries map[string]entry[R]
	version uint64 // increases with each change

	saveMu       sync.Mutex // held while File is written, and guards savedVersion
	savedVersion uint64
}

type entry[R any] struct {
	report  R
	version uint64 // the Store's version when the report was added
}

// Open reads the reports in cfg.File. A missing or corrupt file is treated as empty.
func Open[R Report[R]](cfg Config[R]) *Store[R] {
	s := &Store[R]{cfg: cfg, instance: rand.Uint64(), entries: map[string]entry[R]{}}
	atomicfile.RemoveTemporary(cfg.File)
	if data, err := os.ReadFile(cfg.File); err == nil {
		s.merge(data)
	}

	s.savedVersion = s.version
	return s
}

// Put replaces the report under key with one that this node has just taken.
func (s *Store[R]) Put(key string, report R) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.version++
	s.entries[key] = entry[R]{report, s.version}
}

// Lookup returns the report under key, or the zero value and false.
func (s *Store[R]) Lookup(key string) (R, bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()

	e, ok := s.entries[key]
	return e.report, ok
}

// KeysWithSuffix returns the keys that end with suffix, in no order.
func (s *Store[R]) KeysWithSuffix(suffix string) (keys []string) {
	s.mu.RLock()
	defer s.mu.RUnlock()

	for key := range s.entries {
		if strings.HasSuffix(key, suffix) {
			keys = append(keys, key)
		}
	}

	return keys
}

// merge keeps the newer report under each key of a JSON object. It ignores malformed data.
func (s *Store[R]) merge(data []byte) {
	var incoming map[string]R
	if json.Unmarshal(data, &incoming) != nil {
		return
	}

	latestAllowed := s.cfg.Now().Add(maxClockLead)
	s.mu.Lock()
	defer s.mu.Unlock()

	for key, report := range incoming {
		if !report.IsWellFormed() || report.ReceivedAt() > latestAllowed {
			continue
		}

		stored, isStored := s.entries[key]
		if !isStored || report.IsNewerThan(stored.report) || stored.report.ReceivedAt() > latestAllowed {
			s.version++
			s.entries[key] = entry[R]{report, s.version}
		}
	}
}

// snapshot returns all reports, and the version that they belong to.
func (s *Store[R]) snapshot() (map[string]R, uint64) {
	s.mu.RLock()
	defer s.mu.RUnlock()

	reports := make(map[string]R, len(s.entries))
	for key, e := range s.entries {
		reports[key] = e.report
	}

	return reports, s.version
}

// forgetObsolete calls IsObsolete outside the lock, because it may read the registry.
func (s *Store[R]) forgetObsolete() {
	reports, version := s.snapshot()
	for key, report := range reports {
		if !s.cfg.IsObsolete(key, report) {
			continue
		}

		s.mu.Lock()
		if s.entries[key].version <= version {
			delete(s.entries, key)
			s.version++
		}

		s.mu.Unlock()
	}
}

// size returns the number of reports, and the current version.
func (s *Store[R]) size() (count int, version uint64) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return len(s.entries), s.version
}

// Save writes the file if a report has changed, and reports whether it tried. It logs a failure,
// and the next call tries again.
func (s *Store[R]) Save() bool {
	s.saveMu.Lock()
	defer s.saveMu.Unlock()

	if _, version := s.size(); version == s.savedVersion {
		return false
	}

	reports, version := s.snapshot()
	data, err := json.Marshal(reports)
	if err == nil {
		err = atomicfile.Replace(s.cfg.File, data, func(string) error { return nil })
	}

	if err != nil {
		s.cfg.Logger.Warn("cannot save the latest reports", "file", s.cfg.File, "error", err)
		return true
	}

	s.savedVersion = version
	return true
}
