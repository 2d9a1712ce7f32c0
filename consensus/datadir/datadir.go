// Package datadir ties a data directory to the one node that may use it.
//
// Raft is safe only if a node never forgets its vote or the entries that it acknowledged. A node
// breaks that assumption if it starts on another node's directory, or on an empty one that has
// replaced its own. The file identity.json therefore records the cluster, the node, the format, and
// an incarnation: a random id that the other members remember and by which they recognize a
// replaced directory (see package members).
//
// The package rejects a directory that belongs to another node, has a different format, or is
// missing because a restore or recovery was interrupted between two renames. It reads neither the
// state nor the Raft log.
package datadir

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

const (
	identityFile = "identity.json"
	// identityFormat is the format of the whole directory. A change within a major release raises
	// Identity.Version instead.
	identityFormat   = 3
	maxIdentityBytes = 4 << 10
)

// Suffixes of the sibling directories that a restore, a recovery or a move creates.
const (
	RestoringSuffix     = ".restoring"      // the new directory, until it is swapped in
	BeforeRestoreSuffix = ".before-restore" // the original
	RecoveringSuffix    = ".recovering"     // the working copy, until it is swapped in
	BeforeRecoverSuffix = ".before-recover" // the original
	MovingSuffix        = ".moving"         // the working copy, until it is swapped in
	BeforeMoveSuffix    = ".before-move"    // the original
)

// ErrWrongDir is returned for a data directory that is not this node's.
var ErrWrongDir = errors.New("the data directory cannot be used")

// ErrUnsupportedFormat is returned for a data directory in a different format. It wraps
// ErrWrongDir.
var ErrUnsupportedFormat = fmt.Errorf("%w", ErrWrongDir)

// An Identity ties a data directory to one node. It is written before any other file, and is
// updated when the node starts Raft, meets the other founders and is admitted.
type Identity struct {
	Format   int            `json:"format"`
	Cluster  trust.Digest   `json:"cluster"`
	Province trust.Province `json:"province,omitzero"` // empty for a mirror, like Node
	Pin      trust.Digest   `json:"pin"`
	Node     string         `json:"node"`
	// Begun is set once Raft has stored state in this directory. The directory is then never
	// bootstrapped again, even if that state is lost: a node that forgot its vote could vote twice.
	Begun bool `json:"begun"`
	// Incarnation distinguishes this directory from all others that the node ever has.
	Incarnation state.Incarnation `json:"incarnation"`
	// Founding is set if the directory was created by a bootstrap or a restore. Package members
	// describes admission.
	Founding bool `json:"founding"`
	Admitted bool `json:"admitted"`
	// Origin identifies the backup and the members of a restore. Founders with different origins do
	// not admit each other.
	Origin trust.Digest `json:"origin,omitzero"`
	// Met holds the incarnations of the other founders' directories, by node id. The map is
	// replaced, never modified.
	Met map[string]state.Incarnation `json:"met,omitempty"`
	// Diverged is the reason why the node stopped, if it diverged from the majority. The node
	// cannot start again until it has been resynced.
	Diverged string `json:"parted,omitempty"`
	// Version is the highest cluster version that the node has seen in force; 0 means 1. In the
	// argument of Claim and Load it is the highest version that the caller supports.
	Version uint64 `json:"clusterVersion,omitzero"`
}

// A Dir is this node's data directory. It is safe for concurrent use.
type Dir struct {
	fsys vfs.FS
	path string

	updateMu sync.Mutex
	identity atomic.Pointer[Identity] // matches what is stored on disk
}

// Claim opens the directory at path, which must match want. It initializes an empty or missing
// directory.
func Claim(fsys vfs.FS, path string, want Identity) (*Dir, error) {
	if err := store.MakeDir(fsys, path); err != nil {
		return nil, fmt.Errorf("creating the data directory: %w", err)
	}

	if fsys == store.DiskFS {
		if err := checkPrivate(path); err != nil {
			return nil, err
		}
	}

	dir, err := open(fsys, path, want)
	if !errors.Is(err, fs.ErrNotExist) {
		return dir, err
	}

	if err := checkUnused(fsys, path); err != nil {
		return nil, err
	}

	want.Format = identityFormat
	want.Version = 0
	rand.Read(want.Incarnation[:])
	dir = &Dir{fsys: fsys, path: path}
	if err := dir.writeIdentity(want); err != nil {
		return nil, err
	}

	return dir, store.SyncDir(fsys, store.ParentDir(fsys, path)) // the directory itself must survive a crash
}

// checkUnused checks that a directory without an identity can be initialized as a node's data
// directory.
func checkUnused(fsys vfs.FS, path string) error {
	names, err := fsys.List(path)
	if err != nil {
		return fmt.Errorf("listing the data directory: %w", err)
	}

	names = slices.DeleteFunc(names, func(n string) bool { return n == identityFile+".new" })
	if len(names) > 0 {
		return fmt.Errorf("%w: %s contains %s and %d more, but no %s; specify an empty directory or this node's data directory",
			ErrWrongDir, path, names[0], len(names)-1, identityFile)
	}

	return checkNoInterruptedRepair(path, fsys)
}

// Load opens an existing directory, which must match want. The error wraps fs.ErrNotExist if it has
// no identity.
func Load(fsys vfs.FS, path string, want Identity) (*Dir, error) {
	d, err := open(fsys, path, want)
	if errors.Is(err, fs.ErrNotExist) {
		if err := checkNoInterruptedRepair(path, fsys); err != nil {
			return nil, err
		}
	}

	return d, err
}

// ReadIdentity returns the identity of any node's directory. The error wraps ErrUnsupportedFormat
// if the directory has a different format, and state.ErrNeedsNewerRelease if it needs a later
// build.
func ReadIdentity(fsys vfs.FS, path string) (Identity, error) {
	return readIdentity(fsys, path, state.MaxClusterVersion)
}

func readIdentity(fsys vfs.FS, path string, maxClusterVersion uint64) (identity Identity, _ error) {
	raw, err := store.ReadFile(fsys, fsys.PathJoin(path, identityFile), maxIdentityBytes)
	if err != nil {
		return identity, fmt.Errorf("reading the identity of the data directory: %w", err)
	}

	// Check the versions first, because a later version may have fields that the strict parser
	// rejects. A missing format is reported by the strict parser.
	versions := struct{ Format, ClusterVersion uint64 }{Format: identityFormat}
	if json.Unmarshal(raw, &versions) == nil {
		if err := trust.CheckVersion(path, versions.Format, identityFormat); err != nil {
			return identity, fmt.Errorf("%w: %v", ErrUnsupportedFormat, err)
		}

		if err := state.CheckClusterVersion(versions.ClusterVersion, maxClusterVersion); err != nil {
			return identity, fmt.Errorf("%s: %w", path, err)
		}
	}

	if err := strictjson.Unmarshal(raw, &identity); err != nil {
		return identity, fmt.Errorf("%w: %s in %s: %v; restore the file, or start this node with an empty directory under a new id",
			ErrWrongDir, identityFile, path, err)
	}

	return identity, nil
}

func open(fsys vfs.FS, path string, want Identity) (*Dir, error) {
	identity, err := readIdentity(fsys, path, want.Version)
	if err != nil {
		return nil, err
	}

	if err := identity.checkMatches(want, path); err != nil {
		return nil, err
	}

	d := &Dir{fsys: fsys, path: path}
	d.identity.Store(&identity)
	return d, nil
}

// checkNoInterruptedRepair fails if a restore, a recovery or a move was interrupted. The data is then
// in a sibling directory.
func checkNoInterruptedRepair(dir string, fsys vfs.FS) error {
	for _, op := range []struct{ description, workSuffix, originalSuffix string }{
		{"restore into", RestoringSuffix, BeforeRestoreSuffix},
		{"recovery of", RecoveringSuffix, BeforeRecoverSuffix},
		{"move of", MovingSuffix, BeforeMoveSuffix},
	} {
		if _, err := fsys.Stat(dir + op.workSuffix); errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil {
			return fmt.Errorf("checking for an interrupted %s %s: %w", op.description, dir, err)
		}

		return fmt.Errorf("%w: a %s %s was interrupted; run it again, or move %s back (if it exists) and remove %s",
			ErrWrongDir, op.description, dir, dir+op.originalSuffix, dir+op.workSuffix)
	}

	return nil
}

func (id Identity) checkMatches(want Identity, dir string) error {
	const remedy = "correct the configuration or specify a different directory"
	switch {
	case id.Province != want.Province:
		return fmt.Errorf("%w: %s belongs to province %s, expected %s; %s",
			ErrWrongDir, dir, id.Province, want.Province, remedy)
	case id.Pin != want.Pin && id.Node != "": // unlike a mirror, a node may have the only copy of a log
		return fmt.Errorf("%w: %s was initialised with national list %s, but the configuration pins %s; keep the data, and correct the configuration, or finish a move with `hutong node install BUNDLE`",
			ErrWrongDir, dir, id.Pin.Short(), want.Pin.Short())
	case id.Pin != want.Pin:
		return fmt.Errorf("%w: %s was initialised with national list %s, but the configuration pins %s; %s",
			ErrWrongDir, dir, id.Pin.Short(), want.Pin.Short(), remedy)
	case id.Node != want.Node:
		return fmt.Errorf("%w: %s belongs to node %q, expected %q; %s", ErrWrongDir, dir, id.Node, want.Node, remedy)
	case id.Cluster != want.Cluster:
		return fmt.Errorf("%w: %s belongs to cluster %s, but the configuration is for cluster %s (derived from cluster.id or, if that is not set, from the member ids); %s",
			ErrWrongDir, dir, id.Cluster.Short(), want.Cluster.Short(), remedy)
	}

	return nil
}

// Identity returns the identity without accessing the disk.
func (d *Dir) Identity() Identity { return *d.identity.Load() }

// UpdateIdentity applies f to the identity and stores it durably.
func (d *Dir) UpdateIdentity(f func(*Identity)) error {
	d.updateMu.Lock()
	defer d.updateMu.Unlock()

	newIdentity := d.Identity()
	f(&newIdentity)
	return d.writeIdentity(newIdentity)
}

// RaiseClusterVersion durably records a cluster version, so that older builds reject the directory
// before they open any other file.
func (d *Dir) RaiseClusterVersion(version uint64) error {
	if version <= max(1, d.Identity().Version) {
		return nil
	}

	return d.UpdateIdentity(func(id *Identity) { id.Version = version })
}

func (d *Dir) writeIdentity(id Identity) error {
	raw, err := strictjson.Marshal(id)
	if err != nil {
		return fmt.Errorf("writing the identity of the data directory: %w", err)
	}

	if err := store.WriteFile(d.fsys, d.path, identityFile, append(raw, '\n')); err != nil {
		return err
	}

	d.identity.Store(&id)
	return nil
}

// ReadFile returns the content of a file that WriteFile wrote, up to limit bytes.
func (d *Dir) ReadFile(name string, limit int64) ([]byte, error) {
	return store.ReadChecksummed(d.fsys, d.fsys.PathJoin(d.path, name), limit)
}

// WriteFile replaces a file in the directory and adds a checksum.
func (d *Dir) WriteFile(name string, content []byte) error {
	return store.WriteChecksummed(d.fsys, d.path, name, content)
}
