package repair

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus/backup"
	"github.com/hutong-project/hutong/consensus/datadir"
	"github.com/hutong-project/hutong/consensus/internal/replica"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/registry"
)

// RestoreOptions are the operator's statements for Restore.
type RestoreOptions struct {
	// accept a backup of another cluster of the province, one that is older than the existing
	// state, or a minority of its voters
	Force bool
	// no other province has data of this one
	NoOtherProvince bool
	// accept a plain backup, which nothing authenticates, although the node has storage keys
	FromPlain bool

	// Members are the nodes of the restored cluster and must be the same on each of them. An empty
	// address or an empty list defaults to the backup. The configuration is not used for this,
	// because it may be older than the backup.
	Members []replica.Member

	// CheckNewNode is called with the backup's state if this node is not a member there, unless
	// NoOtherProvince is set. Its error rejects the restore. It may be nil.
	CheckNewNode func(*registry.View) error
}

// Restore creates the data directory of a stopped node from a backup. All members that are restored
// from the same backup get the same state and form one cluster, which continues after the backup's
// last entry and is recovering.
//
// The new directory is built beside Dir and swapped in. An existing one replaces
// Dir.before-restore. After a crash between the two renames the node does not start until Restore
// is run again.
//
// The error wraps backup.ErrInvalid for a damaged file, ErrRestore for a rejection, and
// datadir.ErrWrong for the directory of another node.
func Restore(cfg replica.Config, file io.Reader, how RestoreOptions) (label backup.Label, err error) {
	if err := cfg.CheckAndSetDefaults(); err != nil {
		return label, err
	}

	if label, file, err = backup.Open(file, cfg.StorageKeys, how.FromPlain); err != nil {
		return label, err
	}

	if err := how.checkLabel(cfg, label); err != nil {
		return label, err
	}

	files := cfg.Disk()
	fresh := cfg
	fresh.Dir += datadir.RestoringSuffix
	unlock, err := lockBeside(files, cfg.Dir)
	if err != nil {
		return label, err
	}
	defer unlock()

	err = how.build(fresh, file, label)
	existing, listErr := files.List(cfg.Dir)
	if err == nil && !errors.Is(listErr, fs.ErrNotExist) {
		err = listErr
	}

	if err == nil && len(existing) > 0 {
		err = how.checkExisting(cfg, fresh, existing)
	}

	if err != nil {
		return label, errors.Join(err, files.RemoveAll(fresh.Dir))
	}

	if len(existing) > 0 {
		if err := replaceDir(files, cfg.Dir, cfg.Dir+datadir.BeforeRestoreSuffix); err != nil {
			return label, fmt.Errorf("restoring a backup: %w", err)
		}
	}

	return label, replaceDir(files, fresh.Dir, cfg.Dir)
}

// lockBeside excludes a second restore of dir, which would build in the same place.
func lockBeside(files vfs.FS, dir string) (unlock func(), _ error) {
	if err := files.MkdirAll(files.PathDir(dir), 0o700); err != nil {
		return nil, err
	}

	lock, err := files.Lock(dir + ".lock")
	if inUse(err) {
		return nil, fmt.Errorf("%w: another restore of %s is running", ErrRestore, dir)
	} else if err != nil {
		return nil, err
	}

	return func() {
		_ = files.Remove(dir + ".lock")
		_ = lock.Close()
	}, nil
}

// checkLabel rejects the backup of another province, federation or cluster.
func (how RestoreOptions) checkLabel(cfg replica.Config, l backup.Label) error {
	switch {
	case l.Province != cfg.LocalProvince:
		return fmt.Errorf("%w: it belongs to province %s, the configuration to %s", ErrRestore, l.Province, cfg.LocalProvince)
	case l.Pin != cfg.Pin:
		return fmt.Errorf("%w: its cluster started from national list %s, the configuration pins %s",
			ErrRestore, l.Pin.Short(), cfg.Pin.Short())
	case l.Cluster != cfg.ClusterID() && !how.Force:
		return fmt.Errorf(
			"%w: it belongs to cluster %s, the configured members form cluster %s; use --force if the members are new on purpose",
			ErrRestore,
			l.Cluster.Short(),
			cfg.ClusterID().Short(),
		)
	}

	return nil
}

// build creates a data directory with the backup's state and an empty Raft log in the same term. The
// state is that log's snapshot, so no member bootstraps and no majority can start without the state.
func (how RestoreOptions) build(cfg replica.Config, file io.Reader, label backup.Label) error {
	if err := cfg.Disk().RemoveAll(cfg.Dir); err != nil {
		return err
	}

	dir, err := datadir.Claim(cfg.Disk(), cfg.Dir, cfg.Identity())
	if err != nil {
		return err
	}

	s, err := backup.Unpack(file, label, cfg.StoreConfig())
	if err != nil {
		return err
	}

	var origin trust.Digest
	if err = markVersion(cfg, dir, s); err == nil {
		err = how.mark(cfg, s, label)
	}

	if err == nil {
		origin, err = how.origin(s, label)
	}

	if err := errors.Join(err, s.Close()); err != nil {
		return err
	}

	log, err := replica.OpenLog(cfg)
	if err == nil {
		err = errors.Join(log.RaiseTerm(label.Term), log.Close())
	}

	if err != nil {
		return fmt.Errorf("creating the Raft log of the restored state: %w", err)
	}

	// Restored nodes admit each other like the founders of a new cluster.
	return dir.UpdateIdentity(func(id *datadir.Identity) {
		id.Begun = true
		id.Founding = true
		id.Origin = origin
	})
}

// origin names all that decides the restored state in s: the backup, the members in any order, and
// the operator's statement.
func (how RestoreOptions) origin(s *store.Store, label backup.Label) (trust.Digest, error) {
	at, err := replica.ReadSnapshotMeta(s)
	if err != nil {
		return trust.Digest{}, err
	}

	servers := slices.SortedFunc(slices.Values(at.Configuration.Servers), func(a, b raft.Server) int {
		return cmp.Compare(a.ID, b.ID)
	})

	return sm3.Sum(fmt.Appendln(nil, label.Term, label.Index, label.Made, servers, how.NoOtherProvince)), nil
}

// mark writes the members of the restored cluster to the state and marks it as recovering.
func (how RestoreOptions) mark(cfg replica.Config, s *store.Store, label backup.Label) error {
	at, err := replica.ReadSnapshotMeta(s)
	if at == nil {
		if err != nil {
			return err
		}

		return fmt.Errorf("%w: it contains no entry", backup.ErrInvalid)
	}

	view, err := backup.LoadView(s, cfg.LocalProvince)
	if err != nil {
		return fmt.Errorf("%w: %v; restore it with the version of hutong that wrote it", backup.ErrInvalid, err)
	}

	next, gone, err := replaceMembers(at.Configuration, how.Members)
	if err != nil {
		return err
	}

	if err := how.checkSelf(cfg, next.Servers); err != nil {
		return err
	}

	_, unknown := replica.FindServer(at.Configuration.Servers, cfg.NodeID)
	if unknown != nil && how.CheckNewNode != nil && !how.NoOtherProvince {
		if err := how.CheckNewNode(view); err != nil {
			return fmt.Errorf("%w: %w", ErrRestore, err)
		}
	}

	if err := how.checkOmitted(cfg.NodeID, at.Configuration.Servers, next.Servers); err != nil {
		return err
	}

	b := s.NewBatch()
	replica.SetMembers(b, label.Index, raft.EncodeConfiguration(next))
	err = state.MarkRecovering(
		b,
		view,
		label.Made,
		fmt.Sprintf("its state was restored from a backup of %s", label.Made),
		how.NoOtherProvince,
	)
	if err == nil {
		err = state.MarkSettingsRestored(b, label.Made)
	}

	if err == nil {
		err = state.ForgetIncarnations(b)
	}

	if err == nil {
		err = checkNotRemoved(b, replica.ServerIDs(next.Servers))
	}

	if err == nil {
		err = state.MarkGone(b, gone)
	}

	if err != nil {
		b.Drop()
		return err
	}

	if err := b.Commit(); err != nil {
		return err
	}

	return s.Sync()
}

// checkSelf requires this node to be among servers, at its configured address.
func (how RestoreOptions) checkSelf(cfg replica.Config, servers []raft.Server) error {
	const remedy = "name all nodes of the restored cluster, the same on each of them: --members ID=HOST:PORT,…"
	self, err := replica.FindServer(servers, cfg.NodeID)
	want := cfg.Address(cfg.NodeID)
	switch {
	case err != nil:
		return fmt.Errorf("%w: its cluster has the nodes %s, and %s is not among them; %s",
			ErrRestore, strings.Join(replica.ServerIDs(servers), ", "), cfg.NodeID, remedy)
	case string(self.Address) == want:
		return nil
	case len(how.Members) > 0:
		return fmt.Errorf(
			"%w: --members has %s at %s, its configuration at %s; both must match (`hutong province node move` changes configurations)",
			ErrRestore,
			self.ID,
			self.Address,
			want,
		)
	}

	return fmt.Errorf("%w: it has %s at %s, the configuration at %s; if nodes have moved, %s",
		ErrRestore, self.ID, self.Address, want, remedy)
}

// checkOmitted keeps two operators from making two clusters of one, which would both sign heads.
// Two majorities of the old voters share a node, and a restored cluster starts only if all its
// nodes have the same origin.
func (how RestoreOptions) checkOmitted(self string, old, next []raft.Server) error {
	voters := replica.Voters(old)
	if omitted := replica.Without(voters, replica.ServerIDs(next)...); 2*len(omitted) >= len(voters) && !how.Force {
		return fmt.Errorf(
			"%w: --members omits %s, which could form a second cluster; make sure that nobody restores or starts them, and use --force",
			ErrRestore,
			strings.Join(omitted, ", "),
		)
	}

	left := slices.DeleteFunc(slices.Clone(old), func(s raft.Server) bool {
		return slices.ContainsFunc(next, func(n raft.Server) bool { return n.ID == s.ID || n.Address == s.Address })
	})

	return checkSilent(context.Background(), self, left, ErrRestore)
}

// replaceMembers returns the configuration of the given members and the ids that it drops from old.
// New members are voters.
func replaceMembers(
	old raft.Configuration,
	given []replica.Member,
) (next raft.Configuration, gone []string, err error) {
	if len(given) == 0 {
		return old, nil, nil
	}

	for _, m := range given {
		s := m.Server()
		if was, err := replica.FindServer(old.Servers, m.ID); err == nil {
			s.Suffrage = was.Suffrage
			s.Address = cmp.Or(s.Address, was.Address)
		}

		if s.Address == "" {
			return next, nil, fmt.Errorf("%w: it does not know %s; give its address: %s=HOST:PORT",
				ErrRestore, m.ID, m.ID)
		}

		for _, other := range next.Servers {
			if other.ID == s.ID || other.Address == s.Address {
				return next, nil, fmt.Errorf("%w: the members %s at %s and %s at %s share an id or an address",
					ErrRestore, other.ID, other.Address, s.ID, s.Address)
			}
		}

		next.Servers = append(next.Servers, s)
	}

	if len(replica.Voters(next.Servers)) == 0 {
		return next, nil, fmt.Errorf("%w: none of the members has a vote", ErrRestore)
	}

	return next, replica.Without(replica.ServerIDs(old.Servers), replica.ServerIDs(next.Servers)...), nil
}

// checkNotRemoved rejects ids that were retired before the backup.
func checkNotRemoved(v store.Reader, ids []string) error {
	all, err := state.Members(v)
	for _, m := range all {
		if m.Removed && slices.Contains(ids, m.ID) {
			return fmt.Errorf("%w: %s had been removed from the cluster, and its id cannot be reused", ErrRestore, m.ID)
		}
	}

	return err
}

// checkExisting decides whether fresh may replace the directory of cfg, which contains names.
func (how RestoreOptions) checkExisting(cfg, fresh replica.Config, names []string) error {
	dir, err := datadir.Claim(cfg.Disk(), cfg.Dir, cfg.Identity())
	// Force does not replace a directory of another format: the restored node would take over its
	// records of use.
	if err != nil && (!how.Force || errors.Is(err, datadir.ErrFormat)) {
		return err
	}

	if err == nil && !dir.Identity().Origin.IsZero() && !dir.Identity().Admitted {
		before := cfg.Dir + datadir.BeforeRestoreSuffix // has the last data that this node really had
		if _, err := cfg.Disk().Stat(before); err == nil {
			return fmt.Errorf("%w: %s was restored already, and another restore would delete %s; move that away first",
				ErrRestore, cfg.Dir, before)
		}
	}

	if !slices.Contains(names, "state") {
		return nil
	}

	view := func(s *store.Store) (*registry.View, error) { return backup.LoadView(s, cfg.LocalProvince) }
	current, err := readState(cfg, view)
	switch {
	case inUse(err):
		return fmt.Errorf("%w: the node of %s is running; stop it first", ErrRestore, cfg.Dir)
	case err != nil && how.Force:
		return nil
	case err != nil:
		return fmt.Errorf("%w: the state in %s cannot be read; --force moves it away: %w", ErrRestore, cfg.Dir, err)
	}

	restored, err := readState(fresh, view)
	if err != nil {
		return err
	}

	if why := rollback(current, restored); why != "" && !how.Force {
		return fmt.Errorf("%w: %s; --force restores it anyway", ErrRestore, why)
	}

	return nil
}

// rollback names a number that would decrease if next replaced current, or returns "".
func rollback(current, next *registry.View) string {
	if current.National != nil && (next.National == nil || next.National.Sequence < current.National.Sequence) {
		return fmt.Sprintf("it would lower the national list below %d", current.National.Sequence)
	}

	for _, code := range current.ProvinceCodes() {
		c := current.Provinces[code]
		n := cmp.Or(next.Provinces[code], &registry.Province{})
		switch {
		case c.Head != nil &&
			(n.Head == nil ||
				n.Head.Epoch < c.Head.Epoch ||
				(n.Head.Epoch == c.Head.Epoch && n.Head.Sequence < c.Head.Sequence)):
			return fmt.Sprintf("it would lower the head of %s below %d of epoch %d",
				code, c.Head.Sequence, c.Head.Epoch)
		case c.List != nil && (n.List == nil || (n.List.Epoch == c.List.Epoch && n.List.Number < c.List.Number)):
			return fmt.Sprintf("it would lower the trust list of %s below version %d", code, c.List.Number)
		case c.IsLocal && n.Log.Size < c.Log.Size:
			return fmt.Sprintf("it would drop leaves of the log of %s from %d on", code, n.Log.Size)
		}
	}

	return ""
}
