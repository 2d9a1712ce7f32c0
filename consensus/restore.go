package consensus

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus/datadir"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/store"
	"github.com/hutong-project/hutong/trust/registry"
)

// ErrRestore is returned when a sound backup is not restored here. With Force, only another province's backup is refused.
var ErrRestore = errors.New("the backup is not restored")

// A Restoring says how a backup is brought back.
type Restoring struct {
	Force           bool // take another cluster's backup of the same province; lower the floors of a state that is there
	NoOtherProvince bool // the operator states that no other province holds anything of this one
	// Members are the nodes of the restored cluster, the same for each of them. One without an address is where it was when the backup was made.
	// None: those that the cluster had then.
	Members []Member
}

// Restore makes the data directory of a stopped node from a backup. The node, and every other member that was
// restored from the same backup, starts as a member of one cluster that goes on after the backup's last entry, unsettled. Who is a
// member says the backup, or how; never a configuration, which may be older than both. A
// state that was there is moved to Dir.before-restore, whose earlier content is removed; the new one is built
// beside it and moved into place at the end. A crash leaves the old state or the new one, or, between the two moves,
// neither: the node then does not start until the restore is run again.
//
// Errors wrap ErrNotBackup for a damaged file, ErrRestore for one that is refused, and ErrWrongDir for a directory that
// is another node's. The same backup gives the same state on every node.
func Restore(cfg Config, file io.Reader, how Restoring) (Label, error) {
	cfg, err := cfg.filled()
	if err != nil {
		return Label{}, err
	}
	disk := cfg.disk()
	label, err := ReadLabel(file)
	if err != nil {
		return label, err
	}
	if err := label.check(&cfg, how); err != nil {
		return label, err
	}
	fresh := cfg
	fresh.Dir = cfg.Dir + datadir.Restoring
	if err := disk.RemoveAll(fresh.Dir); err != nil {
		return label, fmt.Errorf("restoring a backup: %w", err)
	}
	if err := restoreInto(&fresh, disk, file, label, how); err != nil {
		return label, errors.Join(err, disk.RemoveAll(fresh.Dir))
	}
	there, err := compareFloors(&cfg, &fresh, disk, how)
	if err != nil {
		return label, errors.Join(err, disk.RemoveAll(fresh.Dir))
	}
	if there {
		before := cfg.Dir + datadir.BeforeRestore
		if err := disk.RemoveAll(before); err != nil {
			return label, fmt.Errorf("restoring a backup: %w", err)
		}
		if err := store.MoveDir(disk, cfg.Dir, before); err != nil {
			return label, fmt.Errorf("restoring a backup: %w", err)
		}
	} else if err := disk.RemoveAll(cfg.Dir); err != nil {
		return label, fmt.Errorf("restoring a backup: %w", err)
	}
	return label, store.MoveDir(disk, fresh.Dir, cfg.Dir)
}

// check refuses a backup that is of somebody else.
func (l Label) check(c *Config, how Restoring) error {
	switch want := clusterID(c); {
	case l.Province != c.Own:
		return fmt.Errorf("%w: it is of province %s, the configuration of %s", ErrRestore, l.Province, c.Own)
	case l.Pin != c.Pin:
		return fmt.Errorf("%w: its cluster started from national list %s, the configuration pins %s", ErrRestore, l.Pin.Short(), c.Pin.Short())
	case l.Cluster != want && !how.Force:
		return fmt.Errorf("%w: it is of cluster %s, the configured members make cluster %s; --force takes it, where the members are new ones on purpose",
			ErrRestore, l.Cluster.Short(), want.Short())
	}
	return nil
}

// restoreInto makes a data directory from nothing: the state, marked as unsettled, and a Raft log that begins with it.
func restoreInto(c *Config, disk vfs.FS, file io.Reader, label Label, how Restoring) error {
	dir, err := datadir.Claim(disk, c.Dir, c.identity())
	if err != nil {
		return err
	}
	s, err := unpackBackup(file, label, disk, disk.PathJoin(c.Dir, "state"))
	if err != nil {
		return err
	}
	members, gone, err := how.choose(s, c)
	if err != nil {
		return errors.Join(err, s.Close())
	}
	b := s.NewBatch()
	setMembers(b, label.Index, raft.EncodeConfiguration(members))
	state.MarkRecovering(b, label.Made, fmt.Sprintf("its state was restored from a backup of %s", label.Made), how.NoOtherProvince)
	if err = state.ForgetIncarnations(b); err == nil {
		err = checkKept(b, members)
	}
	if err == nil {
		err = state.MarkGone(b, gone)
	}
	if err == nil {
		err = b.Commit()
	} else {
		b.Drop()
	}
	if err == nil {
		err = s.Sync()
	}
	if err := errors.Join(err, s.Close()); err != nil {
		return fmt.Errorf("marking the restored state: %w", err)
	}
	if err := beginLog(c, disk, label); err != nil {
		return fmt.Errorf("making the Raft log of the restored state: %w", err)
	}
	// The restored nodes meet like those of a new cluster.
	return dir.Change(func(id *datadir.Identity) { id.Begun, id.Founding = true, true })
}

// choose returns the members of the restored cluster, and those of the backup that do not come back.
func (how *Restoring) choose(s *store.Store, c *Config) (members raft.Configuration, gone []string, err error) {
	held, err := snapshots{&Registry{store: s}}.List()
	if err != nil {
		return members, nil, err
	}
	if len(held) == 0 {
		return members, nil, fmt.Errorf("%w: it holds no entry", ErrNotBackup)
	}
	members = held[0].Configuration.Clone()
	if len(how.Members) > 0 {
		members, gone, err = replaceMembers(members, how.Members)
		if err != nil {
			return members, nil, err
		}
	}
	at, names := "", []string{}
	for _, m := range members.Servers {
		names = append(names, string(m.ID))
		if string(m.ID) == c.NodeID {
			at = string(m.Address)
		}
	}
	const remedy = "name all nodes that make up the restored cluster, the same on each of them: --members ID=HOST:PORT,…"
	switch {
	case at == "":
		return members, nil, fmt.Errorf("%w: its cluster has the nodes %s, and %s is not among them; %s", ErrRestore, strings.Join(names, ", "), c.NodeID, remedy)
	case at != c.self().Address && len(how.Members) > 0:
		return members, nil, fmt.Errorf("%w: --members has %s at %s, its configuration at %s; both have to say the same (`hutong province move-node` changes configurations)", ErrRestore, c.NodeID, at, c.self().Address)
	case at != c.self().Address:
		return members, nil, fmt.Errorf("%w: it has %s at %s, the configuration at %s; if nodes have moved, %s", ErrRestore, c.NodeID, at, c.self().Address, remedy)
	}
	return members, gone, nil
}

// replaceMembers returns the given members and the ids of those that are not among them. Who is new gets a vote.
func replaceMembers(old raft.Configuration, given []Member) (next raft.Configuration, gone []string, err error) {
	for _, m := range given {
		s := raft.Server{ID: raft.ServerID(m.ID), Address: raft.ServerAddress(m.Address)}
		for _, was := range old.Servers {
			if was.ID == s.ID {
				s.Suffrage = was.Suffrage
				s.Address = cmp.Or(s.Address, was.Address)
			}
		}
		if s.Address == "" {
			return next, nil, fmt.Errorf("%w: it does not know %s; say where it is: %s=HOST:PORT", ErrRestore, m.ID, m.ID)
		}
		for _, other := range next.Servers {
			if other.ID == s.ID || other.Address == s.Address {
				return next, nil, fmt.Errorf("%w: the members %s at %s and %s at %s share an id or an address", ErrRestore, other.ID, other.Address, s.ID, s.Address)
			}
		}
		next.Servers = append(next.Servers, s)
	}
	for _, was := range old.Servers {
		if !slices.ContainsFunc(next.Servers, func(s raft.Server) bool { return s.ID == was.ID }) {
			gone = append(gone, string(was.ID))
		}
	}
	if !slices.ContainsFunc(next.Servers, func(s raft.Server) bool { return s.Suffrage == raft.Voter }) {
		return next, nil, fmt.Errorf("%w: none of the members has a vote", ErrRestore)
	}
	return next, gone, nil
}

// checkKept refuses members that had been removed when the backup was made.
func checkKept(v store.Reader, members raft.Configuration) error {
	all, err := state.Members(v)
	for _, m := range all {
		if m.Removed && slices.ContainsFunc(members.Servers, func(s raft.Server) bool { return string(s.ID) == m.ID }) {
			return fmt.Errorf("%w: %s had been removed from the cluster, and its id never comes back", ErrRestore, m.ID)
		}
	}
	return err
}

// beginLog makes an empty Raft log, in the term of the restored state, which is its snapshot. All members get the same, so
// none of them needs to be bootstrapped, and no majority of them can begin without it.
func beginLog(c *Config, disk vfs.FS, label Label) (err error) {
	r := &Registry{cfg: *c}
	defer func() {
		for _, end := range slices.Backward(r.closers) {
			err = errors.Join(err, end())
		}
	}()
	logs, err := r.openLogs()
	if err != nil {
		return err
	}
	if err := r.keepFolders(disk); err != nil {
		return err
	}
	return logs.SetUint64(keyCurrentTerm, label.Term) // a later term than that of the state has to follow
}

// compareFloors reports whether there is a state, and refuses to bring back one whose floors lie below its own.
func compareFloors(c, fresh *Config, disk vfs.FS, how Restoring) (there bool, err error) {
	names, err := disk.List(c.Dir)
	if err != nil || len(names) == 0 {
		return false, nil
	}
	if _, err := datadir.Claim(disk, c.Dir, c.identity()); err != nil && !how.Force {
		return true, err
	}
	if !slices.Contains(names, "state") {
		return true, nil
	}
	held, err := viewIn(c, disk)
	if err != nil {
		if errors.Is(err, syscall.EAGAIN) || strings.Contains(err.Error(), "lock held") {
			return true, fmt.Errorf("%w: the node of %s is running; stop it first", ErrRestore, c.Dir)
		}
		if how.Force {
			return true, nil
		}
		return true, fmt.Errorf("%w: the state in %s cannot be read; --force moves it away: %w", ErrRestore, c.Dir, err)
	}
	backup, err := viewIn(fresh, disk)
	if err != nil {
		return true, err
	}
	if why := lowers(held, backup); why != "" && !how.Force {
		return true, fmt.Errorf("%w: %s; --force restores it all the same", ErrRestore, why)
	}
	return true, nil
}

func viewIn(c *Config, disk vfs.FS) (*registry.View, error) {
	s, err := store.Open(store.Config{FS: disk, Dir: disk.PathJoin(c.Dir, "state"), Cluster: clusterID(c), Logger: c.Logger})
	if err != nil {
		return nil, err
	}
	defer s.Close()
	return viewOf(s, c.Own)
}

// lowers says which number of held would fall if next took its place; empty: none.
func lowers(held, next *registry.View) string {
	if held.National != nil && (next.National == nil || next.National.Sequence < held.National.Sequence) {
		return fmt.Sprintf("it would lower the national list below %d", held.National.Sequence)
	}
	for _, code := range held.Codes() {
		h, n := held.Provinces[code], next.Provinces[code]
		if h.Head != nil && (n == nil || n.Head == nil || n.Head.Session < h.Head.Session || n.Head.Session == h.Head.Session && n.Head.Sequence < h.Head.Sequence) {
			return fmt.Sprintf("it would lower the head of %s below %d of session %d", code, h.Head.Sequence, h.Head.Session)
		}
		if h.List != nil && (n.List == nil || n.List.Session == h.List.Session && n.List.Number < h.List.Number) {
			return fmt.Sprintf("it would lower the trust list of %s below version %d", code, h.List.Number)
		}
		if h.Local && n.Log.Size < h.Log.Size && n.Log.Generation == h.Log.Generation {
			return fmt.Sprintf("it would drop leaves of the log of %s from %d on", code, n.Log.Size)
		}
	}
	return ""
}
