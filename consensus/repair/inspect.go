package repair

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus/internal/replica"
	"github.com/hutong-project/hutong/consensus/storage/raftlog"
)

// An Inspection summarizes a data directory. Among the survivors of a cluster, the most up-to-date
// log has the highest LastTerm and then the highest LastIndex.
type Inspection struct {
	Node      string            `json:"node"`
	DataDir   string            `json:"dataDir"`
	LastTerm  uint64            `json:"lastTerm"`  // of the last entry
	LastIndex uint64            `json:"lastIndex"` // of the last entry, committed or not
	Snapshot  uint64            `json:"snapshot"`  // the last applied entry, or 0
	Members   []InspectedMember `json:"members"`   // the latest configuration, committed or not, sorted by id
}

// InspectedMember is a member as the data directory records it.
type InspectedMember struct {
	ID      string `json:"id"`
	Address string `json:"address"`
	Voter   bool   `json:"voter"`
}

// Inspect reads the data directory of a stopped node. The error wraps ErrRecoverRefused if the node
// is running or has no state, and datadir.ErrWrongDir if the directory belongs to another node or a
// recovery was interrupted.
func Inspect(cfg replica.Config) (Inspection, error) {
	if err := cfg.CheckAndSetDefaults(); err != nil {
		return Inspection{}, err
	}

	return inspect(cfg, func([]raft.Server) error { return nil })
}

// inspect reads the data directory and calls f with the members. It keeps the node from starting
// until f returns.
func inspect(cfg replica.Config, f func([]raft.Server) error) (Inspection, error) {
	inspection := Inspection{Node: cfg.NodeID, DataDir: cfg.Dir, Members: []InspectedMember{}}
	dir, err := loadDataDir(cfg)
	if err != nil {
		return inspection, err
	}

	if id := dir.Identity(); !id.Begun || !id.Admitted {
		return inspection, fmt.Errorf("%w: the node in %s has never participated in its cluster",
			ErrRecoverRefused, cfg.Dir)
	}

	meta, raftLog, err := openRaftState(cfg)
	if isInUse(err) {
		return inspection, fmt.Errorf("%w: the node in %s is running; stop it first", ErrRecoverRefused, cfg.Dir)
	}

	if err != nil {
		return inspection, fmt.Errorf("opening %s: %w", cfg.Dir, err)
	}

	defer raftLog.Close()

	servers, err := inspection.load(raftlog.EncryptedLog{Log: raftLog, Keys: cfg.StorageKeys}, meta)
	if err != nil {
		return inspection, fmt.Errorf("reading the Raft log of %s: %w", cfg.Dir, err)
	}

	return inspection, f(servers)
}

// openRaftState reads the state's snapshot metadata and opens the Raft log, which the caller must
// close.
func openRaftState(cfg replica.Config) (*raft.SnapshotMeta, *raftlog.Log, error) {
	meta, err := readState(cfg, replica.ReadSnapshotMeta)
	if err != nil {
		return nil, nil, err
	}

	raftLog, err := raftlog.Open(replica.LogPath(cfg.Dir))
	return meta, raftLog, err
}

// load fills in the inspection from the log and from meta, which describes the state and may be
// nil. It returns the latest configuration.
func (f *Inspection) load(logs raft.LogStore, meta *raft.SnapshotMeta) (servers []raft.Server, err error) {
	if meta != nil {
		f.Snapshot = meta.Index
		f.LastIndex = meta.Index
		f.LastTerm = meta.Term
		servers = meta.Configuration.Servers
	}

	first, last, err := replica.LogBounds(logs)
	if err != nil {
		return nil, err
	}

	for index := last; index >= first && index > 0; index-- {
		var entry raft.Log
		if err := logs.GetLog(index, &entry); err != nil {
			return nil, err
		}

		if index > f.LastIndex {
			f.LastIndex = entry.Index
			f.LastTerm = entry.Term
		}

		if entry.Type == raft.LogConfiguration {
			servers = raft.DecodeConfiguration(entry.Data).Servers
			break
		}
	}

	slices.SortFunc(servers, func(a, b raft.Server) int { return cmp.Compare(a.ID, b.ID) })
	for _, s := range servers {
		f.Members = append(f.Members, InspectedMember{
			ID:      string(s.ID),
			Address: string(s.Address),
			Voter:   s.Suffrage == raft.Voter,
		})
	}

	return servers, nil
}
