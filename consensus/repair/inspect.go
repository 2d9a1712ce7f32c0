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
	Node      string      `json:"node"`
	DataDir   string      `json:"dataDir"`
	LastTerm  uint64      `json:"lastTerm"`  // of the last entry
	LastIndex uint64      `json:"lastIndex"` // of the last entry, committed or not
	Snapshot  uint64      `json:"snapshot"`  // the last applied entry, or 0
	Members   []Inspected `json:"members"`   // the latest configuration, committed or not, sorted by id
}

// Inspected is a member as the data directory records it.
type Inspected struct {
	ID      string `json:"id"`
	Address string `json:"address"`
	Voter   bool   `json:"voter"`
}

// Inspect reads the data directory of a stopped node. The error wraps ErrRecover if the node is
// running or has no state, and datadir.ErrWrong if the directory belongs to another node or a
// recovery was interrupted.
func Inspect(cfg replica.Config) (Inspection, error) {
	if err := cfg.CheckAndSetDefaults(); err != nil {
		return Inspection{}, err
	}

	return inspect(cfg, func([]raft.Server) error { return nil })
}

// inspect calls then with the members, and keeps the node from starting until it returns.
func inspect(cfg replica.Config, then func([]raft.Server) error) (Inspection, error) {
	found := Inspection{Node: cfg.NodeID, DataDir: cfg.Dir, Members: []Inspected{}}
	dir, err := loadDir(cfg)
	if err != nil {
		return found, err
	}

	if id := dir.Identity(); !id.Begun || !id.Admitted {
		return found, fmt.Errorf("%w: the node of %s has never participated in its cluster", ErrRecover, cfg.Dir)
	}

	var logs *raftlog.Log
	at, err := readState(cfg, replica.ReadSnapshotMeta)
	if err == nil {
		logs, err = raftlog.Open(replica.LogFile(cfg.Dir))
	}

	if inUse(err) {
		return found, fmt.Errorf("%w: the node of %s is running; stop it first", ErrRecover, cfg.Dir)
	}

	if err != nil {
		return found, fmt.Errorf("opening %s: %w", cfg.Dir, err)
	}

	defer logs.Close()

	servers, err := found.read(raftlog.Encrypted{Log: logs, Keys: cfg.StorageKeys}, at)
	if err != nil {
		return found, fmt.Errorf("reading the Raft log of %s: %w", cfg.Dir, err)
	}

	return found, then(servers)
}

// read fills f from the log and from at, which describes the state and may be nil. It returns the
// latest configuration.
func (f *Inspection) read(logs raft.LogStore, at *raft.SnapshotMeta) (servers []raft.Server, err error) {
	if at != nil {
		f.Snapshot = at.Index
		f.LastIndex = at.Index
		f.LastTerm = at.Term
		servers = at.Configuration.Servers
	}

	first, last, err := replica.LogBounds(logs)
	if err != nil {
		return nil, err
	}

	for i := last; i >= first && i > 0; i-- {
		var l raft.Log
		if err := logs.GetLog(i, &l); err != nil {
			return nil, err
		}

		if i > f.LastIndex {
			f.LastIndex = l.Index
			f.LastTerm = l.Term
		}

		if l.Type == raft.LogConfiguration {
			servers = raft.DecodeConfiguration(l.Data).Servers
			break
		}
	}

	slices.SortFunc(servers, func(a, b raft.Server) int { return cmp.Compare(a.ID, b.ID) })
	for _, s := range servers {
		f.Members = append(f.Members, Inspected{
			ID:      string(s.ID),
			Address: string(s.Address),
			Voter:   s.Suffrage == raft.Voter,
		})
	}

	return servers, nil
}
