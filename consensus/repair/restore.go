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

// RestoreOptions holds what the operator declares for Restore.
type RestoreOptions struct {
	// Force accepts a backup from a different cluster of the province, a backup that is older than
	// the existing state, or a member list with only a minority of the backup's voters.
	Force bool
	// NoOtherProvince declares that no other province holds any of this province's data.
	NoOtherProvince bool
	// AllowPlain accepts an unencrypted backup, which is not authenticated, even though the node
	// has storage keys.
	AllowPlain bool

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
// The new directory is built beside Dir and swapped in. An existing directory is moved to
// Dir.before-restore, replacing what was there. After a crash between the two renames the node does
// not start until Restore is run again.
//
// The error wraps backup.ErrInvalid for a corrupt file, ErrRestoreRefused for a rejection, and
// datadir.ErrWrongDir for the directory of another node.
func Restore(cfg replica.Config, file io.Reader, opts RestoreOptions) (label backup.Label, err error) {
	if err := cfg.CheckAndSetDefaults(); err != nil {
		return label, err
	}

	if label, file, err = backup.Open(file, cfg.StorageKeys, opts.AllowPlain); err != nil {
		return label, err
	}

	if err := opts.checkLabel(cfg, label); err != nil {
		return label, err
	}

	fsys := cfg.FileSystem()
	newCfg := cfg
	newCfg.Dir += datadir.RestoringSuffix
	unlock, err := lockForRestore(fsys, cfg.Dir)
	if err != nil {
		return label, err
	}
	defer unlock()

	abandon := func(err error) (backup.Label, error) { return label, errors.Join(err, fsys.RemoveAll(newCfg.Dir)) }
	if err := opts.buildDataDir(newCfg, file, label); err != nil {
		return abandon(err)
	}

	existingNames, err := fsys.List(cfg.Dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return abandon(err)
	}

	if len(existingNames) > 0 {
		if err := opts.checkExistingDir(cfg, newCfg, existingNames); err != nil {
			return abandon(err)
		}

		if err := replaceDir(fsys, cfg.Dir, cfg.Dir+datadir.BeforeRestoreSuffix); err != nil {
			return label, fmt.Errorf("restoring a backup: %w", err)
		}
	}

	return label, replaceDir(fsys, newCfg.Dir, cfg.Dir)
}

// lockForRestore prevents a concurrent restore of dir, which would build in the same place.
func lockForRestore(fsys vfs.FS, dir string) (unlock func(), _ error) {
	if err := fsys.MkdirAll(fsys.PathDir(dir), 0o700); err != nil {
		return nil, err
	}

	lock, err := fsys.Lock(dir + ".lock")
	if isInUse(err) {
		return nil, fmt.Errorf("%w: another restore of %s is running", ErrRestoreRefused, dir)
	} else if err != nil {
		return nil, err
	}

	return func() {
		_ = fsys.Remove(dir + ".lock")
		_ = lock.Close()
	}, nil
}

// checkLabel rejects a backup from a different province, federation or cluster.
func (o RestoreOptions) checkLabel(cfg replica.Config, label backup.Label) error {
	switch {
	case label.Province != cfg.LocalProvince:
		return fmt.Errorf("%w: the backup belongs to province %s, but the configuration is for %s",
			ErrRestoreRefused, label.Province, cfg.LocalProvince)
	case label.Pin != cfg.Pin:
		return fmt.Errorf("%w: the backup's cluster was initialised with national list %s, but the configuration pins %s",
			ErrRestoreRefused, label.Pin.Short(), cfg.Pin.Short())
	case label.Cluster != cfg.ClusterID() && !o.Force:
		return fmt.Errorf("%w: the backup belongs to cluster %s, but the configured members form cluster %s; use --force if the members were changed on purpose",
			ErrRestoreRefused, label.Cluster.Short(), cfg.ClusterID().Short())
	}

	return nil
}

// buildDataDir creates a data directory with the backup's state and an empty Raft log in the same
// term. The state is that log's snapshot, so no member bootstraps and no majority can start without
// the state.
func (o RestoreOptions) buildDataDir(cfg replica.Config, file io.Reader, label backup.Label) error {
	if err := cfg.FileSystem().RemoveAll(cfg.Dir); err != nil {
		return err
	}

	dir, err := datadir.Claim(cfg.FileSystem(), cfg.Dir, cfg.Identity())
	if err != nil {
		return err
	}

	db, err := backup.Unpack(file, label, cfg.StoreConfig())
	if err != nil {
		return err
	}

	origin, err := o.prepareState(cfg, dir, db, label)
	if err := errors.Join(err, db.Close()); err != nil {
		return err
	}

	log, err := replica.OpenLog(cfg)
	if err != nil {
		return fmt.Errorf("creating the Raft log of the restored state: %w", err)
	}

	if err := errors.Join(log.RaiseTerm(label.Term), log.Close()); err != nil {
		return fmt.Errorf("creating the Raft log of the restored state: %w", err)
	}

	// Restored nodes admit each other like the founders of a new cluster.
	return dir.UpdateIdentity(func(id *datadir.Identity) {
		id.Begun = true
		id.Founding = true
		id.Origin = origin
	})
}

// prepareState turns an unpacked backup into the state of a restored node, and returns the result
// of originDigest.
func (o RestoreOptions) prepareState(
	cfg replica.Config,
	dir *datadir.Dir,
	db *store.Store,
	label backup.Label,
) (trust.Digest, error) {
	if err := recordClusterVersion(cfg, dir, db); err != nil {
		return trust.Digest{}, err
	}

	if err := o.markRecovering(cfg, db, label); err != nil {
		return trust.Digest{}, err
	}

	return o.originDigest(db, label)
}

// originDigest returns a digest of everything that determines the restored state in db: the backup,
// the members regardless of their order, and what the operator declared.
func (o RestoreOptions) originDigest(db *store.Store, label backup.Label) (trust.Digest, error) {
	meta, err := replica.ReadSnapshotMeta(db)
	if err != nil {
		return trust.Digest{}, err
	}

	servers := slices.SortedFunc(slices.Values(meta.Configuration.Servers), func(a, b raft.Server) int {
		return cmp.Compare(a.ID, b.ID)
	})

	return sm3.Sum(fmt.Appendln(nil, label.Term, label.Index, label.Made, servers, o.NoOtherProvince)), nil
}

// markRecovering writes the members of the restored cluster to the state and marks it as
// recovering.
func (o RestoreOptions) markRecovering(cfg replica.Config, db *store.Store, label backup.Label) error {
	meta, err := replica.ReadSnapshotMeta(db)
	if meta == nil {
		if err != nil {
			return err
		}

		return fmt.Errorf("%w: the backup contains no Raft entries", backup.ErrInvalid)
	}

	view, err := backup.LoadView(db, cfg.LocalProvince)
	if err != nil {
		return fmt.Errorf("%w: %v; restore it with the version of hutong that wrote it", backup.ErrInvalid, err)
	}

	newConfig, droppedIDs, err := replaceMembers(meta.Configuration, o.Members)
	if err != nil {
		return err
	}

	if err := o.checkLocalNodeListed(cfg, newConfig.Servers); err != nil {
		return err
	}

	_, findErr := replica.FindServer(meta.Configuration.Servers, cfg.NodeID)
	if findErr != nil && o.CheckNewNode != nil && !o.NoOtherProvince {
		if err := o.CheckNewNode(view); err != nil {
			return fmt.Errorf("%w: %w", ErrRestoreRefused, err)
		}
	}

	if err := o.checkOmittedVoters(cfg.NodeID, meta.Configuration.Servers, newConfig.Servers); err != nil {
		return err
	}

	batch := db.NewBatch()
	replica.StoreRaftConfiguration(batch, label.Index, raft.EncodeConfiguration(newConfig))
	if err := o.markRestored(batch, view, label, replica.ServerIDs(newConfig.Servers), droppedIDs); err != nil {
		batch.Discard()
		return err
	}

	if err := batch.Commit(); err != nil {
		return err
	}

	return db.Sync()
}

// markRestored records in batch that the state comes from a backup, and which members remain.
func (o RestoreOptions) markRestored(
	batch *store.Batch,
	view *registry.View,
	label backup.Label,
	memberIDs, droppedIDs []string,
) error {
	reason := fmt.Sprintf("its state was restored from a backup of %s", label.Made)
	if err := state.MarkRecovering(batch, view, label.Made, reason, o.NoOtherProvince); err != nil {
		return err
	}

	if err := state.MarkSettingsRestored(batch, label.Made); err != nil {
		return err
	}

	if err := state.ClearIncarnations(batch); err != nil {
		return err
	}

	if err := checkNotRemoved(batch, memberIDs); err != nil {
		return err
	}

	return state.MarkMembersRemoved(batch, droppedIDs)
}

// checkLocalNodeListed requires this node to be among servers, at its configured address.
func (o RestoreOptions) checkLocalNodeListed(cfg replica.Config, servers []raft.Server) error {
	const remedy = "specify all nodes of the restored cluster, using the same list on each node: --members ID=HOST:PORT,…"
	self, err := replica.FindServer(servers, cfg.NodeID)
	configuredAddress := cfg.MemberAddress(cfg.NodeID)
	switch {
	case err != nil:
		return fmt.Errorf("%w: the restored cluster has the nodes %s, and %s is not among them; %s",
			ErrRestoreRefused, strings.Join(replica.ServerIDs(servers), ", "), cfg.NodeID, remedy)
	case string(self.Address) == configuredAddress:
		return nil
	case len(o.Members) > 0:
		return fmt.Errorf("%w: --members lists %s at %s, but its configuration has %s; the addresses must match (use `hutong province node move` to change the configuration)",
			ErrRestoreRefused, self.ID, self.Address, configuredAddress)
	}

	return fmt.Errorf("%w: the backup lists %s at %s, but the configuration has %s; if nodes have moved, %s",
		ErrRestoreRefused, self.ID, self.Address, configuredAddress, remedy)
}

// checkOmittedVoters keeps two operators from splitting one cluster into two, which would both sign
// heads. Two majorities of the old voters share a node, and a restored cluster starts only if all
// its nodes have the same origin.
func (o RestoreOptions) checkOmittedVoters(selfID string, oldServers, newServers []raft.Server) error {
	voters := replica.Voters(oldServers)
	omittedIDs := replica.WithoutIDs(voters, replica.ServerIDs(newServers)...)
	if 2*len(omittedIDs) >= len(voters) && !o.Force {
		return fmt.Errorf("%w: --members omits %s, which could form a second cluster; make sure that nobody restores or starts them, and use --force",
			ErrRestoreRefused, strings.Join(omittedIDs, ", "))
	}

	omittedServers := slices.DeleteFunc(slices.Clone(oldServers), func(s raft.Server) bool {
		return slices.ContainsFunc(
			newServers,
			func(n raft.Server) bool { return n.ID == s.ID || n.Address == s.Address },
		)
	})

	return checkOthersStopped(context.Background(), selfID, omittedServers, ErrRestoreRefused)
}

// replaceMembers returns the configuration of the given members and the ids that it drops from
// oldConfig. New members are voters.
func replaceMembers(
	oldConfig raft.Configuration,
	members []replica.Member,
) (newConfig raft.Configuration, droppedIDs []string, err error) {
	if len(members) == 0 {
		return oldConfig, nil, nil
	}

	for _, m := range members {
		server := m.Server()
		if oldServer, err := replica.FindServer(oldConfig.Servers, m.ID); err == nil {
			server.Suffrage = oldServer.Suffrage
			server.Address = cmp.Or(server.Address, oldServer.Address)
		}

		if server.Address == "" {
			return newConfig, nil, fmt.Errorf("%w: the backup does not list %s; specify its address: %s=HOST:PORT",
				ErrRestoreRefused, m.ID, m.ID)
		}

		for _, other := range newConfig.Servers {
			if other.ID == server.ID || other.Address == server.Address {
				return newConfig, nil, fmt.Errorf("%w: the members %s at %s and %s at %s share an id or an address",
					ErrRestoreRefused, other.ID, other.Address, server.ID, server.Address)
			}
		}

		newConfig.Servers = append(newConfig.Servers, server)
	}

	if len(replica.Voters(newConfig.Servers)) == 0 {
		return newConfig, nil, fmt.Errorf("%w: at least one member must be a voter", ErrRestoreRefused)
	}

	return newConfig, replica.WithoutIDs(
		replica.ServerIDs(oldConfig.Servers),
		replica.ServerIDs(newConfig.Servers)...), nil
}

// checkNotRemoved rejects ids that were retired before the backup.
func checkNotRemoved(v store.Reader, ids []string) error {
	members, err := state.Members(v)
	for _, m := range members {
		if m.Removed && slices.Contains(ids, m.ID) {
			return fmt.Errorf("%w: %s was removed from the cluster, and its id cannot be reused",
				ErrRestoreRefused, m.ID)
		}
	}

	return err
}

// checkExistingDir checks that the directory of newCfg may replace the directory of cfg, which
// contains the given file names.
func (o RestoreOptions) checkExistingDir(cfg, newCfg replica.Config, names []string) error {
	dir, err := datadir.Claim(cfg.FileSystem(), cfg.Dir, cfg.Identity())
	// Even Force does not replace a directory in a different format, because the restored node
	// would take over its usage records.
	if err != nil && (!o.Force || errors.Is(err, datadir.ErrUnsupportedFormat)) {
		return err
	}

	isUnusedRestore := err == nil && !dir.Identity().Origin.IsZero() && !dir.Identity().Admitted
	if isUnusedRestore {
		originalDir := cfg.Dir + datadir.BeforeRestoreSuffix // holds the last data that this node really had
		if _, err := cfg.FileSystem().Stat(originalDir); err == nil {
			return fmt.Errorf("%w: %s has already been restored, and another restore would delete %s; move that directory away first",
				ErrRestoreRefused, cfg.Dir, originalDir)
		}
	}

	if !slices.Contains(names, "state") {
		return nil
	}

	loadView := func(s *store.Store) (*registry.View, error) { return backup.LoadView(s, cfg.LocalProvince) }
	currentView, err := readState(cfg, loadView)
	switch {
	case isInUse(err):
		return fmt.Errorf("%w: the node in %s is running; stop it first", ErrRestoreRefused, cfg.Dir)
	case err != nil && o.Force:
		return nil
	case err != nil:
		return fmt.Errorf("%w: the state in %s cannot be read; use --force to move it aside: %w",
			ErrRestoreRefused, cfg.Dir, err)
	}

	restoredView, err := readState(newCfg, loadView)
	if err != nil {
		return err
	}

	if rollbackDescription := describeRollback(currentView, restoredView); rollbackDescription != "" && !o.Force {
		return fmt.Errorf("%w: %s; use --force to restore it anyway", ErrRestoreRefused, rollbackDescription)
	}

	return nil
}

// describeRollback names a number that would decrease if next replaced current, or returns "".
func describeRollback(current, next *registry.View) string {
	if current.National != nil && (next.National == nil || next.National.Sequence < current.National.Sequence) {
		return fmt.Sprintf("the backup would roll the national list back to before number %d",
			current.National.Sequence)
	}

	for _, code := range current.ProvinceCodes() {
		oldProvince := current.Provinces[code]
		newProvince := cmp.Or(next.Provinces[code], &registry.Province{})
		switch {
		case oldProvince.Head != nil &&
			(newProvince.Head == nil ||
				newProvince.Head.Epoch < oldProvince.Head.Epoch ||
				(newProvince.Head.Epoch == oldProvince.Head.Epoch &&
					newProvince.Head.Sequence < oldProvince.Head.Sequence)):
			return fmt.Sprintf("the backup would roll the head of %s back to before number %d of epoch %d",
				code, oldProvince.Head.Sequence, oldProvince.Head.Epoch)
		case oldProvince.List != nil &&
			(newProvince.List == nil ||
				(newProvince.List.Epoch == oldProvince.List.Epoch &&
					newProvince.List.Number < oldProvince.List.Number)):
			return fmt.Sprintf("the backup would roll the trust list of %s back to before version %d",
				code, oldProvince.List.Number)
		case oldProvince.IsLocal && newProvince.Log.Size < oldProvince.Log.Size:
			return fmt.Sprintf("the backup would drop leaves from the log of %s, starting at leaf %d",
				code, newProvince.Log.Size)
		}
	}

	return ""
}
