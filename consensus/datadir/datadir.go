// Package datadir says whose a node's data directory is, and what its node has promised as this one: a directory that is another
// node's, or that has forgotten what it promised, is refused.
package datadir

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/strictjson"
)

const (
	identityFile   = "identity.json"
	identityFormat = 3 // of the whole directory; it changes whenever an older state can no longer be read
	maxIdentity    = 4 << 10
)

// What lies beside a data directory while another one takes its place, and after that.
const (
	Restoring     = ".restoring"      // what a restore makes, until it is moved into place
	BeforeRestore = ".before-restore" // what was there before
	Recovering    = ".recovering"     // the copy that a recovery works on, until it is moved into place
	BeforeRecover = ".before-recover" // the directory as it was
)

// ErrWrong is returned for a data directory that is not this node's.
var ErrWrong = errors.New("the data directory cannot be used")

// An Identity is what a data directory says of itself, so that it cannot be taken for another one's. It is written
// before anything else, and again when the node begins, meets the other founding nodes and is admitted.
type Identity struct {
	Format   int            `json:"format"`
	Cluster  trust.Digest   `json:"cluster"`
	Province trust.Province `json:"province"`
	Pin      trust.Digest   `json:"pin"`
	Node     string         `json:"node"`
	// Begun: Raft has had a state here. From then on the directory is never bootstrapped again, even if that
	// state should be lost: a node that forgot its votes could vote twice.
	Begun bool `json:"begun"`
	// Incarnation tells this directory from every other that the node ever has.
	Incarnation state.Incarnation `json:"incarnation"`
	// Founding: made for a cluster that begins, from nothing or from a backup. Until it is admitted it takes no part.
	Founding bool `json:"founding"`
	Admitted bool `json:"admitted"`
	// Met are the directories of the other founding nodes, by id; see package peers. The map is replaced, never written to.
	Met map[string]state.Incarnation `json:"met,omitempty"`
	// Parted is why the node stopped when a majority had decided otherwise; it does not start before it has their state.
	Diverged string `json:"parted,omitempty"`
}

// A Dir is the data directory of this node. Its methods may be called by many goroutines.
type Dir struct {
	disk vfs.FS
	path string

	changing sync.Mutex
	identity atomic.Pointer[Identity] // as it is on the disk
}

// Claim opens the directory at path, which has to be what want says. An empty one, or none, becomes it.
func Claim(disk vfs.FS, path string, want Identity) (*Dir, error) {
	if err := store.MakeDir(disk, path); err != nil {
		return nil, fmt.Errorf("making the data directory: %w", err)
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
	names, err := disk.List(path)
	if err != nil {
		return nil, fmt.Errorf("listing the data directory: %w", err)
	}
	names = slices.DeleteFunc(names, func(n string) bool { return n == identityFile+".new" })
	if len(names) > 0 {
		return nil, fmt.Errorf("%w: %s holds %s and %d more, but no %s; name an empty directory, or the one of this node",
			ErrWrong, path, names[0], len(names)-1, identityFile)
	}
	if err := checkNotInterrupted(path, disk); err != nil {
		return nil, err
	}
	want.Format = identityFormat
	rand.Read(want.Incarnation[:])
	d = &Dir{disk: disk, path: path}
	if err := d.write(want); err != nil {
		return nil, err
	}
	return d, store.SyncDir(disk, store.ParentDir(disk, path)) // a crash must not take the directory itself
}

// Load opens the directory at path, which has to be there and to be what want says. Where it says nothing, the error wraps
// fs.ErrNotExist.
func Load(disk vfs.FS, path string, want Identity) (*Dir, error) {
	d, err := open(disk, path, want)
	if errors.Is(err, fs.ErrNotExist) {
		if err := checkNotInterrupted(path, disk); err != nil {
			return nil, err
		}
	}
	return d, err
}

func open(disk vfs.FS, path string, want Identity) (*Dir, error) {
	raw, err := store.ReadFile(disk, disk.PathJoin(path, identityFile), maxIdentity)
	if err != nil {
		return nil, fmt.Errorf("reading the identity of the data directory: %w", err)
	}
	var have Identity
	if err := strictjson.Unmarshal(raw, &have); err != nil {
		return nil, fmt.Errorf("%w: %s in %s: %v; restore the file, or start this node with an empty directory under a new id",
			ErrWrong, identityFile, path, err)
	}
	if err := have.check(want, path); err != nil {
		return nil, err
	}
	d := &Dir{disk: disk, path: path}
	d.identity.Store(&have)
	return d, nil
}

// checkNotCutOff refuses to begin anew where a restore or a recovery was cut off: what was here, or was to come, lies beside.
func checkNotInterrupted(dir string, disk vfs.FS) error {
	for _, cut := range []struct{ what, made, before string }{
		{"restore into", Restoring, BeforeRestore},
		{"recovery of", Recovering, BeforeRecover},
	} {
		if _, err := disk.Stat(dir + cut.made); errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil {
			return fmt.Errorf("looking for a %s %s that was cut off: %w", cut.what, dir, err)
		}
		return fmt.Errorf("%w: a %s %s was cut off; run it again, or move %s back, if it is there, and remove %s",
			ErrWrong, cut.what, dir, dir+cut.before, dir+cut.made)
	}
	return nil
}

func (have Identity) check(want Identity, dir string) error {
	const remedy = "correct the configuration, or name another directory"
	switch {
	case have.Format != identityFormat:
		return fmt.Errorf("%w: %s has format %d, want %d; start it with the version of hutong that wrote it, or join this node to the cluster "+
			"under a new id with an empty directory (`hutong province add-node`, `hutong cluster join`)", ErrWrong, dir, have.Format, identityFormat)
	case have.Province != want.Province:
		return fmt.Errorf("%w: %s is of province %s, want %s; %s", ErrWrong, dir, have.Province, want.Province, remedy)
	case have.Pin != want.Pin:
		return fmt.Errorf("%w: %s started from national list %s, the configuration pins %s; %s", ErrWrong, dir, have.Pin.Short(), want.Pin.Short(), remedy)
	case have.Node != want.Node:
		return fmt.Errorf("%w: %s is of node %q, want %q; %s", ErrWrong, dir, have.Node, want.Node, remedy)
	case have.Cluster != want.Cluster:
		return fmt.Errorf("%w: %s is of cluster %s, the configuration is of cluster %s (cluster.id or, without one, the ids of its members); %s", ErrWrong, dir, have.Cluster.Short(), want.Cluster.Short(), remedy)
	}
	return nil
}

// Identity returns what the directory says of itself. It waits for no disk.
func (d *Dir) Identity() Identity { return *d.identity.Load() }

// Change writes the identity with a change.
func (d *Dir) Change(f func(*Identity)) error {
	d.changing.Lock()
	defer d.changing.Unlock()
	next := d.Identity()
	f(&next)
	return d.write(next)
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

// Read returns the content of another file of the directory that Write has written, which has at most limit bytes.
func (d *Dir) Read(name string, limit int64) ([]byte, error) {
	return store.ReadChecked(d.disk, d.disk.PathJoin(d.path, name), limit)
}

// Write replaces another file of the directory.
func (d *Dir) Write(name string, content []byte) error {
	return store.WriteChecked(d.disk, d.path, name, content)
}

// checkPrivate refuses a directory that others may look into: the registry names peers and authorities.
func checkPrivate(dir string) error {
	info, err := os.Stat(dir)
	if err != nil {
		return fmt.Errorf("looking at the data directory: %w", err)
	}
	if mode := info.Mode().Perm(); mode&0o077 != 0 {
		return fmt.Errorf("%w: %s can be read by others (mode %04o); run chmod 0700 %s", ErrWrong, dir, mode, dir)
	}
	return nil
}
