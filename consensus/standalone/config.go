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
	// the mirror's folder, created if missing. The registry uses only Dir/registry, which the group
	// may read.
	Dir string
	// digest of the first national list
	Pin trust.Digest
	// encrypt the state; nil: plain
	Storage *atrest.Keys
	// bytes of the block cache; 0: 80 MiB, and more for a state above 0.9 GiB
	Cache int64

	Logger *slog.Logger     // nil: no log
	Clock  func() time.Time // nil: time.Now
	Exit   func(code int)   // exits the process after a disk failure and must not return; nil: os.Exit

	// For tests. Zero values select the real behavior.
	Reads int // the newest format version that the mirror reads
	FS    vfs.FS
}

func (c *Config) fill() {
	c.FS = cmp.Or(c.FS, store.GroupDisk)
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	if c.Clock == nil {
		c.Clock = time.Now
	}

	if c.Exit == nil {
		c.Exit = os.Exit
	}
}

func (c Config) now() trust.Time { return trust.TimeOf(c.Clock()) }

// path returns the registry's data directory.
func (c Config) path() string { return c.FS.PathJoin(c.Dir, "registry") }

func (c Config) store() store.Config {
	return store.Config{
		FS:     c.FS,
		Dir:    c.FS.PathJoin(c.path(), "state"),
		Logger: c.Logger,
		Cache:  c.Cache,
		Keys:   c.Storage,
		Small:  true,
	}
}

// identity returns the identity of a mirror's data directory, which has no province and no node.
func (c Config) identity() datadir.Identity {
	return datadir.Identity{Pin: c.Pin, Version: state.NewestClusterVersion}
}

// checkNoNode rejects a node's data directory.
func (c Config) checkNoNode() error {
	have, err := datadir.ReadIdentity(c.FS, c.Dir)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return nil
	case err != nil:
		return err
	case have.Node == "":
		return fmt.Errorf("%w: %s is a part of a mirror's folder; name the folder above it", datadir.ErrWrongDir, c.Dir)
	}

	return fmt.Errorf("%w: %s belongs to node %q of %s, want the folder of a mirror",
		datadir.ErrWrongDir, c.Dir, have.Node, have.Province)
}
