// Package datadir ties a data directory to the one node that may use it.
//
// Raft is safe only if a node never forgets its vote or the entries that it acknowledged. A node
// breaks that assumption if it starts on another node's directory, or on an empty one that has
// replaced its own. The file identity.json therefore records the cluster, the node, the format, and
// an incarnation: a random id that the other members remember and by which they recognize a
// replaced directory (see package members).
//
// The package rejects a directory that belongs to another node, has another format, or is missing
// because a restore or recovery was interrupted between two renames. It reads neither the state nor
// the Raft log.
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
	identityFile   = "identity.json"
	identityFormat = 2 // of the whole directory; a change within a major release raises Identity.Version
	maxIdentity    = 4 << 10
)

// Suffixes of the sibling directories that a restore or a recovery creates.
const (
	Restoring     = ".restoring"      // the new directory, until it is swapped in
	BeforeRestore = ".before-restore" // the original
	Recovering    = ".recovering"     // the working copy, until it is swapped in
	BeforeRecover = ".before-recover" // the original
)

// ErrWrong is returned for a data directory that is not this node's.
var ErrWrong = errors.New("the data directory cannot be used")

// ErrFormat is the ErrWrong that is returned for a data directory of another format.
var ErrFormat = fmt.Errorf("%w", ErrWrong)

// An Identity ties a data directory to one node. It is written first, and updated when the node
// starts Raft, meets the other founders and is admitted.
type Identity struct {
	Format   int            `json:"format"`
	Cluster  trust.Digest   `json:"cluster"`
	Province trust.Province `json:"province,omitzero"` // empty for a mirror, like Node
	Pin      trust.Digest   `json:"pin"`
	Node     string         `json:"node"`
	// Begun is set once Raft has a state here. The directory is then never bootstrapped again, even
	// if that state is lost: a node that forgot its vote could vote twice.
	Begun bool `json:"begun"`
	// Incarnation distinguishes this directory from all others that the node ever has.
	Incarnation state.Incarnation `json:"incarnation"`
	// Founding is set if the directory was created by a bootstrap or a restore. Package members
	// describes admission.
	Founding bool `json:"founding"`
	Admitted bool `json:"admitted"`
	// Origin names the backup and the members of a restore. Founders with different origins do not
	// admit each other.
	Origin trust.Digest `json:"origin,omitzero"`
	// Met lists the directories of the other founders by id. The map is replaced, never modified.
	Met map[string]state.Incarnation `json:"met,omitempty"`
	// Diverged is why the node stopped after it diverged from the majority. It cannot start before
	// a resync.
	Diverged string `json:"parted,omitempty"`
	// Version is the highest cluster version that the node has seen in force; 0 means 1. In the
	// argument of Claim and Load it is the highest that the caller supports.
	Version uint64 `json:"clusterVersion,omitzero"`
}

// A Dir is this node's data directory. It is safe for concurrent use.
type Dir struct {
	disk vfs.FS
	path string

	changing sync.Mutex
	identity atomic.Pointer[Identity] // as stored
}

// Claim opens the directory at path, which must match want. It initializes an empty or missing
// directory.
func Claim(disk vfs.FS, path string, want Identity) (*Dir, error) {
	if err := store.MakeDir(disk, path); err != nil {
		return nil, fmt.Errorf("creating the data directory: %w", err)
	}

	if disk == store.Disk {
		if err := checkPrivate(path); err != nil {
			return nil, err
		}
	}

	d, err := open(disk, path, want)
	if !errors.Is(err, fs.ErrNotExist) {
		return d, err
	}

	if err := checkUnused(disk, path); err != nil {
		return nil, err
	}

	want.Format = identityFormat
	want.Version = 0
	rand.Read(want.Incarnation[:])
	d = &Dir{disk: disk, path: path}
	if err := d.write(want); err != nil {
		return nil, err
	}

	return d, store.SyncDir(disk, store.ParentDir(disk, path)) // the directory itself must survive a crash
}

// checkUnused returns an error unless a directory without an identity can become a node's.
func checkUnused(disk vfs.FS, path string) error {
	names, err := disk.List(path)
	if err != nil {
		return fmt.Errorf("listing the data directory: %w", err)
	}

	names = slices.DeleteFunc(names, func(n string) bool { return n == identityFile+".new" })
	if len(names) > 0 {
		return fmt.Errorf("%w: %s contains %s and %d more, but no %s; name an empty directory, or this node's",
			ErrWrong, path, names[0], len(names)-1, identityFile)
	}

	return checkNotInterrupted(path, disk)
}

// Load opens an existing directory, which must match want. The error wraps fs.ErrNotExist if it has
// no identity.
func Load(disk vfs.FS, path string, want Identity) (*Dir, error) {
	d, err := open(disk, path, want)
	if errors.Is(err, fs.ErrNotExist) {
		if err := checkNotInterrupted(path, disk); err != nil {
			return nil, err
		}
	}

	return d, err
}

// ReadIdentity returns the identity of any node's directory. The error wraps ErrFormat if the
// directory has another format, and state.ErrNewer if it needs a later build.
func ReadIdentity(disk vfs.FS, path string) (Identity, error) {
	return readIdentity(disk, path, state.NewestClusterVersion)
}

func readIdentity(disk vfs.FS, path string, newest uint64) (have Identity, _ error) {
	raw, err := store.ReadFile(disk, disk.PathJoin(path, identityFile), maxIdentity)
	if err != nil {
		return have, fmt.Errorf("reading the identity of the data directory: %w", err)
	}

	// A later version may have members that the strict parser rejects. That parser also reports a
	// missing format.
	later := struct{ Format, ClusterVersion uint64 }{Format: identityFormat}
	if json.Unmarshal(raw, &later) == nil {
		if err := trust.CheckVersion(path, later.Format, identityFormat); err != nil {
			return have, fmt.Errorf("%w: %v", ErrFormat, err)
		}

		if err := state.CheckVersion(later.ClusterVersion, newest); err != nil {
			return have, fmt.Errorf("%s: %w", path, err)
		}
	}

	if err := strictjson.Unmarshal(raw, &have); err != nil {
		return have, fmt.Errorf(
			"%w: %s in %s: %v; restore the file, or start this node with an empty directory under a new id",
			ErrWrong, identityFile, path, err,
		)
	}

	return have, nil
}

func open(disk vfs.FS, path string, want Identity) (*Dir, error) {
	have, err := readIdentity(disk, path, want.Version)
	if err != nil {
		return nil, err
	}

	if err := have.check(want, path); err != nil {
		return nil, err
	}

	d := &Dir{disk: disk, path: path}
	d.identity.Store(&have)
	return d, nil
}

// checkNotInterrupted fails if a restore or a recovery was interrupted. The data is then in a
// sibling directory.
func checkNotInterrupted(dir string, disk vfs.FS) error {
	for _, op := range []struct{ what, made, before string }{
		{"restore into", Restoring, BeforeRestore},
		{"recovery of", Recovering, BeforeRecover},
	} {
		if _, err := disk.Stat(dir + op.made); errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil {
			return fmt.Errorf("checking for an interrupted %s %s: %w", op.what, dir, err)
		}

		return fmt.Errorf("%w: a %s %s was interrupted; run it again, or move %s back, if it exists, and remove %s",
			ErrWrong, op.what, dir, dir+op.before, dir+op.made)
	}

	return nil
}

func (have Identity) check(want Identity, dir string) error {
	const remedy = "correct the configuration, or name another directory"
	switch {
	case have.Province != want.Province:
		return fmt.Errorf("%w: %s belongs to province %s, want %s; %s",
			ErrWrong, dir, have.Province, want.Province, remedy)
	case have.Pin != want.Pin:
		return fmt.Errorf("%w: %s started from national list %s, the configuration pins %s; %s",
			ErrWrong, dir, have.Pin.Short(), want.Pin.Short(), remedy)
	case have.Node != want.Node:
		return fmt.Errorf("%w: %s belongs to node %q, want %q; %s", ErrWrong, dir, have.Node, want.Node, remedy)
	case have.Cluster != want.Cluster:
		return fmt.Errorf(
			"%w: %s belongs to cluster %s, the configuration to cluster %s (cluster.id or, without one, the ids of its members); %s",
			ErrWrong,
			dir,
			have.Cluster.Short(),
			want.Cluster.Short(),
			remedy,
		)
	}

	return nil
}

// Identity returns the identity without accessing the disk.
func (d *Dir) Identity() Identity { return *d.identity.Load() }

// Change applies f to the identity and stores it durably.
func (d *Dir) Change(f func(*Identity)) error {
	d.changing.Lock()
	defer d.changing.Unlock()

	next := d.Identity()
	f(&next)
	return d.write(next)
}

// RaiseVersion durably records a cluster version, so that older builds reject the directory before
// they open another file.
func (d *Dir) RaiseVersion(version uint64) error {
	if version <= max(1, d.Identity().Version) {
		return nil
	}

	return d.Change(func(id *Identity) { id.Version = version })
}

func (d *Dir) write(id Identity) error {
	raw, err := strictjson.Marshal(id)
	if err != nil {
		return fmt.Errorf("writing the identity of the data directory: %w", err)
	}

	if err := store.WriteFile(d.disk, d.path, identityFile, append(raw, '\n')); err != nil {
		return err
	}

	d.identity.Store(&id)
	return nil
}

// Read returns the content of a file that Write wrote, up to limit bytes.
func (d *Dir) Read(name string, limit int64) ([]byte, error) {
	return store.ReadChecked(d.disk, d.disk.PathJoin(d.path, name), limit)
}

// Write replaces a file in the directory and adds a checksum.
func (d *Dir) Write(name string, content []byte) error {
	return store.WriteChecked(d.disk, d.path, name, content)
}
