package bundle

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/hutong-project/hutong/consensus/datadir"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/trust"
)

// admit compares the bundle's manifest with the installed one.
func (in *installation) admit() error {
	raw, err := in.read(ManifestFile)
	if errors.Is(err, fs.ErrNotExist) {
		return in.admitKey(in.Pinned)
	} else if err != nil {
		return err
	}

	old, err := ReadManifest(raw)
	if err != nil {
		return trust.Refuse(
			trust.Malformed,
			"%s is damaged; make sure that this is the right bundle, delete that file, and repeat the command",
			in.path(ManifestFile),
		)
	}

	in.old = old
	other := func(err error) error {
		return fmt.Errorf(
			"%w; install the right bundle, or stop the node, move its data away and repeat with --replace",
			err,
		)
	}

	switch {
	case in.Replace && in.replaces():
		return nil // admitData checks that the data is gone
	case in.Province != old.Province:
		return other(trust.Refuse(trust.ForeignProvince, "the bundle is for province %s, but %s has a node of %s",
			in.Province, in.Target.Dir, old.Province))
	case in.Cluster != old.Cluster:
		return other(trust.Refuse(trust.NotPinned, "the bundle is for cluster %s, but %s has a node of cluster %s",
			in.Cluster.Short(), in.Target.Dir, old.Cluster.Short()))
	case in.replaces():
		return other(trust.Refuse(trust.NotPinned, "the bundle is for %s, but %s has %s",
			in.Name, in.Target.Dir, old.Name))
	case !old.SignedBy(in.Keys[0].ID()):
		// a later key starts afresh, because a thief of the earlier one could have signed any number
	case in.National < old.National:
		return trust.Refuse(
			trust.Rollback,
			"the bundle has national list %d, but list %d is installed; write a new one with `hutong province pack`",
			in.National, old.National,
		)
	case in.Serial < old.Serial:
		return trust.Refuse(
			trust.Rollback,
			"the bundle has serial %d and is older than the installed one, %d; write a new one with `hutong province pack`",
			in.Serial,
			old.Serial,
		)
	}

	return in.admitKey(cmp.Or(in.Pinned, old.Keys[0].ID()))
}

// replaces reports whether another node or mirror is installed.
func (in *installation) replaces() bool {
	old := in.old
	return old != nil &&
		(in.Province != old.Province || in.Cluster != old.Cluster || in.Node != old.Node || in.Mirror != old.Mirror)
}

func (in *installation) admitKey(installed trust.KeyID) error {
	switch key := in.Keys[0].ID(); {
	case installed.IsZero() || installed == key || in.NewKey:
		return nil
	case in.SignedBy(installed):
		return trust.Refuse(
			trust.UnknownKey,
			"the bundle replaces the config key %s by %s; if the province has rotated that key, repeat with --new-key",
			installed.Short(), key.Short(),
		)
	default:
		return trust.Refuse(
			trust.UnknownKey,
			"the bundle is signed by key %s, but the installed config key is %s; "+
				"repeat with --new-key only if `hutong province key list` shows the new key",
			key.Short(),
			installed.Short(),
		)
	}
}

// admitData refuses an installation that would leave a node's data behind, or give it to another node.
func (in *installation) admitData() error {
	if err := in.admitDataHome(); err != nil {
		return err
	}

	was, err := config.LoadForDir(in.path(config.NodeFile), in.Target.Dir)
	if err != nil { // it is missing, or was damaged by an edit
		was = in.cfg
	}

	if in.replaces() {
		audit := was.AuditSettings()
		for _, path := range []string{was.DataDir, in.DataDir, audit.Dir, audit.Checkpoint} {
			if occupied(path) {
				return trust.Refuse(
					trust.NotReady,
					"%s still has data of %s; stop the node, move it away, and repeat the command",
					path, in.old.Name,
				)
			}
		}
	}

	if was.DataDir != in.DataDir && occupied(was.DataDir) {
		return trust.Refuse(
			trust.NotReady,
			"the node's data is in %s; stop the node, move %s* into %s, and repeat the command",
			was.DataDir, was.DataDir, filepath.Dir(in.DataDir),
		)
	}

	// The node itself reports a directory whose identity cannot be read.
	id, err := datadir.ReadIdentity(store.DiskFS, in.DataDir)
	if err == nil &&
		(in.Mirror != (id.Node == "") || (!in.Mirror && (id.Node != in.Node || id.Province != in.Province))) {
		return trust.Refuse(
			trust.NotPinned,
			"the bundle is for %s, but %s has the data of another node; install the right bundle, or move the data away",
			in.Name,
			in.DataDir,
		)
	}

	return nil
}

// admitDataHome refuses a DataHome that is not the node's alone, because it will belong to the
// node's user.
func (in *installation) admitDataHome() error {
	if in.DataHome == "" {
		return nil
	}

	if filepath.Dir(in.DataDir) != in.DataHome {
		return fmt.Errorf(
			"the bundle sets dataDir to %s; leave out --data-dir, or remove dataDir from settings.yaml and pack again",
			in.DataDir,
		)
	}

	entries, err := os.ReadDir(in.DataHome)
	for _, e := range entries {
		name := e.Name()
		if name != "lost+found" &&
			name != "data" &&
			!strings.HasPrefix(name, "data.") &&
			!strings.HasPrefix(name, "data-") {
			return fmt.Errorf("%s has other files, such as %s; use --data-dir %s",
				in.DataHome, name, filepath.Join(in.DataHome, "hutong"))
		}
	}

	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}

	return err
}

// occupied reports whether path is anything but absent or an empty directory.
func occupied(path string) bool {
	entries, err := os.ReadDir(path)
	return len(entries) > 0 || (err != nil && keydir.Exists(path))
}
