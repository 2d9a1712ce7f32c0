package standalone

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/consensus/datadir"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm4/atrest"
)

// Config configures a Registry. Open requires Dir and Pin.
type Config struct {
	// Dir is the mirror's folder, which is created if missing. The registry uses only Dir/registry,
	// which is group-readable.
	Dir string
	// Pin is the digest of the first national list.
	Pin trust.Digest
	// StorageKeys encrypt the state. If nil, the state is unencrypted.
	StorageKeys *atrest.Keys
	// CacheBytes is the size of the block cache. The default is 80 MiB, or more if the state
	// exceeds 0.9 GiB.
	CacheBytes int64

	Logger *slog.Logger     // if nil, nothing is logged
	Clock  func() time.Time // defaults to time.Now
	Exit   func(code int)   // exits the process after a disk failure and must not return; defaults to os.Exit

	// For tests. Zero values select the real behavior.
	MaxFormatVersion int // the newest format version that the mirror reads
	FS               vfs.FS
}

func (c *Config) setDefaults() {
	c.FS = cmp.Or(c.FS, store.GroupReadableFS)
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	if c.Clock == nil {
		c.Clock = time.Now
	}

	if c.Exit == nil {
		c.Exit = os.Exit
	}
}

func (c Config) now() trust.Time { return trust.TimeOf(c.Clock()) }

// dataDir returns the registry's data directory.
func (c Config) dataDir() string { return c.FS.PathJoin(c.Dir, "registry") }

func (c Config) storeConfig() store.Config {
	return store.Config{
		FS:         c.FS,
		Dir:        c.FS.PathJoin(c.dataDir(), "state"),
		Logger:     c.Logger,
		CacheBytes: c.CacheBytes,
		Keys:       c.StorageKeys,
		LowMemory:  true,
	}
}

// identity returns the identity of a mirror's data directory, which has no province and no node.
func (c Config) identity() datadir.Identity {
	return datadir.Identity{Pin: c.Pin, Version: state.MaxClusterVersion}
}

// checkNotNodeDir rejects a node's data directory.
func (c Config) checkNotNodeDir() error {
	identity, err := datadir.ReadIdentity(c.FS, c.Dir)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return nil
	case err != nil:
		return err
	case identity.Node == "":
		return fmt.Errorf("%w: %s is inside a mirror's folder; specify its parent folder", datadir.ErrWrongDir, c.Dir)
	}

	return fmt.Errorf("%w: %s belongs to node %q of %s, expected a mirror's folder",
		datadir.ErrWrongDir, c.Dir, identity.Node, identity.Province)
}
