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
var ErrNoStorageKey = errors.New("the node has no storage key: run `hutong province key rotate storage`, and install the new bundle")

// OpenStorageKeys opens the storage keys. If none are configured, it returns nil and needs neither
// a passphrase nor a key server.
func OpenStorageKeys(cfg *config.Config) (*atrest.Keys, error) {
	if len(cfg.Keys.StorageFiles) == 0 {
		return nil, nil
	}

	protector, err := server.NewProtector(cfg)
	if err != nil {
		return nil, err
	}
	defer protector.Close()

	return server.OpenStorageKeys(cfg, protector)
}

// A StorageReport says which storage keys encrypt a data directory.
type StorageReport struct {
	// State counts the files of the state database.
	State cryptfs.KeyCounts `json:"state"`
	// Records counts the files of the usage record database.
	Records cryptfs.KeyCounts `json:"records"`
	// RaftLog counts the entries of the Raft log. InspectStorage leaves it nil.
	RaftLog cryptfs.KeyCounts `json:"raftLog,omitzero"`
	// Copies lists the directories that a repair left behind. They are not examined and may be
	// unencrypted.
	Copies []string `json:"copies,omitzero"`
}

// A database is one of a node's Pebble databases.
type database struct {
	cryptfs.Database
	dir string
}

func databasesOf(cfg *config.Config, keys *atrest.Keys) (stateDB, recordsDB database) {
	storeCfg := consensus.Config{Dir: cfg.DataDir, StorageKeys: keys}.StoreConfig()
	return database{storeCfg.CryptDatabase(), storeCfg.Dir}, database{
		records.Config{FS: store.DiskFS, StorageKeys: keys}.FileStorage(),
		filepath.Join(cfg.DataDir, records.DirName),
	}
}

// DatabasesByDir returns the file formats of the state database and the usage record database,
// keyed by directory.
func DatabasesByDir(cfg *config.Config, keys *atrest.Keys) map[string]cryptfs.Database {
	stateDB, recordsDB := databasesOf(cfg, keys)
	return map[string]cryptfs.Database{stateDB.dir: stateDB.Database, recordsDB.dir: recordsDB.Database}
}

// checkStorageKeys returns an error if keys do not match the existing data.
func checkStorageKeys(cfg *config.Config, keys *atrest.Keys) error {
	stateDB, recordsDB := databasesOf(cfg, keys)
	err := stateDB.CheckKeys(stateDB.dir)
	if err == nil {
		err = recordsDB.CheckKeys(recordsDB.dir)
	}

	if cryptfs.IsKeyMismatch(err) {
		return err
	}

	return nil
}

// InspectStorage reads the headers of a node's database files. It needs no keys and authenticates
// nothing. The node may be running.
func InspectStorage(cfg *config.Config) (report StorageReport, err error) {
	stateDB, recordsDB := databasesOf(cfg, nil)
	for _, dir := range []string{
		cfg.DataDir + datadir.BeforeRestoreSuffix,
		cfg.DataDir + datadir.BeforeRecoverSuffix,
		cfg.DataDir + datadir.BeforeMoveSuffix,
		cfg.DataDir + datadir.MovingSuffix,
		cfg.DataDir + datadir.RestoringSuffix,
		cfg.DataDir + datadir.RecoveringSuffix,
		recordsDB.dir + local.CorruptDirSuffix,
	} {
		if _, err := os.Stat(dir); err == nil {
			report.Copies = append(report.Copies, dir)
		}
	}

	report.State, err = stateDB.CountByKey(stateDB.dir)
	if err != nil {
		return report, err
	}

	report.Records, err = recordsDB.CountByKey(recordsDB.dir)
	return report, err
}

// VerifyStorage authenticates the state, the Raft log and the usage records of a node that has
// stopped cleanly. The error names the first file that has been altered, is unencrypted or is
// encrypted with a missing key.
func VerifyStorage(cfg *config.Config) (StorageReport, error) {
	return modifyAndVerifyStorage(cfg, func(consensus.Config) error { return nil })
}

// EncryptStorage rewrites the state, the Raft log and the usage records with the first storage key,
// and then verifies them. It accepts unencrypted data only if allowPlaintext is set. If it is
// interrupted, a second call finishes the work.
func EncryptStorage(cfg *config.Config, allowPlaintext bool) (StorageReport, error) {
	return modifyAndVerifyStorage(cfg, func(registryCfg consensus.Config) error {
		stateDB, recordsDB := databasesOf(cfg, registryCfg.StorageKeys)
		if err := repair.EncryptLog(registryCfg, allowPlaintext); err != nil {
			return err
		}

		if err := recordsDB.Encrypt(recordsDB.dir, allowPlaintext); err != nil {
			return err
		}

		// The state is encrypted last, so that the node refuses to start while anything is
		// unencrypted.
		return stateDB.Encrypt(stateDB.dir, allowPlaintext)
	})
}

func modifyAndVerifyStorage(cfg *config.Config, modify func(consensus.Config) error) (report StorageReport, _ error) {
	registryCfg, err := registryConfigForStoppedNode(cfg, slog.New(slog.DiscardHandler))
	if registryCfg.StorageKeys == nil {
		if err != nil {
			return report, err
		}

		return report, ErrNoStorageKey
	}

	stateDB, recordsDB := databasesOf(cfg, registryCfg.StorageKeys)
	err = repair.WithNodeLocked(registryCfg, func() error {
		if err := modify(registryCfg); err != nil {
			return err
		}

		raftEntryCounts, raftLogErr := repair.VerifyLog(registryCfg)
		fileReport, inspectErr := InspectStorage(cfg)
		report = fileReport
		report.RaftLog = raftEntryCounts
		if raftLogErr != nil {
			return raftLogErr
		}

		if err := stateDB.Verify(stateDB.dir); err != nil {
			return err
		}

		if err := recordsDB.Verify(recordsDB.dir); err != nil {
			return err
		}

		return inspectErr
	})

	return report, err
}

// registryConfigForStoppedNode returns the registry configuration for operations on the files of a
// stopped node, which need only the storage keys.
func registryConfigForStoppedNode(cfg *config.Config, log *slog.Logger) (consensus.Config, error) {
	storageKeys, err := OpenStorageKeys(cfg)
	return registryConfig(cfg, feature.Keys{Storage: storageKeys}, &federationRef{}, log), err
}
