package node

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/consensus/datadir"
	"github.com/hutong-project/hutong/consensus/repair"
	"github.com/hutong-project/hutong/consensus/storage/cryptfs"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/records"
	"github.com/hutong-project/hutong/node/records/local"
	"github.com/hutong-project/hutong/node/server"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/trust/crypto/sm4/atrest"
)

// ErrNoStorageKey is returned when an operation needs a storage key and the node has none.
var ErrNoStorageKey = errors.New(
	"the node has no storage key: run `hutong province key rotate storage`, and install the new bundle",
)

// StorageKeys opens the storage keys. Without any it returns nil, and needs neither a passphrase
// nor a key server.
func StorageKeys(cfg *config.Config) (*atrest.Keys, error) {
	if len(cfg.Keys.Storage) == 0 {
		return nil, nil
	}

	protector, err := server.Protector(cfg)
	if err != nil {
		return nil, err
	}
	defer protector.Close()

	return server.OpenStorageKeys(cfg, protector)
}

// A StorageReport says which storage keys encrypt a data directory.
type StorageReport struct {
	// files
	State cryptfs.KeyCounts `json:"state"`
	// files
	Records cryptfs.KeyCounts `json:"records"`
	// entries; nil from SurveyStorage
	RaftLog cryptfs.KeyCounts `json:"raftLog,omitzero"`
	// directories that a repair left behind; they are not examined and may be plain
	Copies []string `json:"copies,omitzero"`
}

// A database is one of a node's Pebble databases.
type database struct {
	cryptfs.Database
	dir string
}

func databasesOf(cfg *config.Config, keys *atrest.Keys) (state, uses database) {
	c := consensus.Config{Dir: cfg.DataDir, Storage: keys}.Store()
	return database{c.Files(), c.Dir}, database{
		records.Config{FS: store.Disk, Keys: keys}.Files(),
		filepath.Join(cfg.DataDir, records.Folder),
	}
}

// Databases returns the format of the files of the state and of the records of use, by directory.
func Databases(cfg *config.Config, keys *atrest.Keys) map[string]cryptfs.Database {
	state, uses := databasesOf(cfg, keys)
	return map[string]cryptfs.Database{state.dir: state.Database, uses.dir: uses.Database}
}

// checkStorage returns an error if keys do not fit the existing data.
func checkStorage(cfg *config.Config, keys *atrest.Keys) error {
	state, uses := databasesOf(cfg, keys)
	err := state.Check(state.dir)
	if err == nil {
		err = uses.Check(uses.dir)
	}

	if cryptfs.IsMismatch(err) {
		return err
	}

	return nil
}

// SurveyStorage reads the headers of a node's database files. It needs no keys and authenticates
// nothing. The node may be running.
func SurveyStorage(cfg *config.Config) (r StorageReport, err error) {
	state, uses := databasesOf(cfg, nil)
	for _, dir := range []string{
		cfg.DataDir + datadir.BeforeRestore,
		cfg.DataDir + datadir.BeforeRecover,
		cfg.DataDir + datadir.Restoring,
		cfg.DataDir + datadir.Recovering,
		uses.dir + local.DamagedSuffix,
	} {
		if _, err := os.Stat(dir); err == nil {
			r.Copies = append(r.Copies, dir)
		}
	}

	if r.State, err = state.Count(state.dir); err == nil {
		r.Records, err = uses.Count(uses.dir)
	}

	return r, err
}

// VerifyStorage authenticates the state, the Raft log and the records of use of a node that has
// stopped cleanly. The error names the first file that is altered, plain or under a missing key.
func VerifyStorage(cfg *config.Config) (StorageReport, error) {
	return verifyAfter(cfg, func(consensus.Config) error { return nil })
}

// EncryptStorage rewrites that data under the first storage key and verifies it. It accepts plain
// data only with fromPlain. A second call finishes an interrupted one.
func EncryptStorage(cfg *config.Config, fromPlain bool) (StorageReport, error) {
	return verifyAfter(cfg, func(registry consensus.Config) error {
		state, uses := databasesOf(cfg, registry.Storage)
		if err := repair.EncryptLog(registry, fromPlain); err != nil {
			return err
		}

		if err := uses.Encrypt(uses.dir, fromPlain); err != nil {
			return err
		}

		return state.Encrypt(state.dir, fromPlain) // last, so that the node refuses to start while anything is plain
	})
}

func verifyAfter(cfg *config.Config, change func(consensus.Config) error) (r StorageReport, _ error) {
	registry, err := stoppedRegistry(cfg, slog.New(slog.DiscardHandler))
	if registry.Storage == nil {
		if err != nil {
			return r, err
		}

		return r, ErrNoStorageKey
	}

	state, uses := databasesOf(cfg, registry.Storage)
	err = repair.WhileStopped(registry, func() error {
		if err := change(registry); err != nil {
			return err
		}

		entries, logErr := repair.VerifyLog(registry)
		survey, surveyErr := SurveyStorage(cfg)
		r = survey
		r.RaftLog = entries
		if logErr != nil {
			return logErr
		}

		if err := state.Verify(state.dir); err != nil {
			return err
		}

		if err := uses.Verify(uses.dir); err != nil {
			return err
		}

		return surveyErr
	})

	return r, err
}

// stoppedRegistry configures work on the files of a stopped node, which needs only the storage keys.
func stoppedRegistry(cfg *config.Config, log *slog.Logger) (consensus.Config, error) {
	storage, err := StorageKeys(cfg)
	return registryConfig(cfg, feature.Keys{Storage: storage}, &federationRef{}, log), err
}
