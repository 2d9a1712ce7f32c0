package consensus

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus/calls"
	"github.com/hutong-project/hutong/consensus/datadir"
	"github.com/hutong-project/hutong/consensus/recovery"
	"github.com/hutong-project/hutong/consensus/store"
	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/national"
	"github.com/hutong-project/hutong/trust/sm2sig"
	"github.com/hutong-project/hutong/trust/sm3"
)

// A Member is one node of the cluster.
type Member struct {
	ID      string // never used again for another node, or for the same one after its data was lost
	Address string // host:port of its Raft traffic
	Joined  bool   // it joined the running cluster: a new one is made without it
}

// Witnesses are the clusters of other provinces, and a Testimony is what a peer of one answered.
type (
	Witnesses = recovery.Witnesses
	Testimony = recovery.Testimony
)

// A LogStore holds a node's Raft log and its vote.
type LogStore interface {
	raft.LogStore
	raft.StableStore
}

// Config says what a node of the cluster is. It is copied by Open. Durations of zero get their defaults.
type Config struct {
	Dir       string // of this node alone; created where missing
	NodeID    string // one of Members
	Bind      string // host:port to listen on
	Advertise string // host:port under which the others reach this node; empty: Bind
	// Members are the nodes of the cluster when the configuration was written, this one included. Those that did not join later make
	// a new cluster. From then on the registry says who belongs to it, and Members only where the others may be found.
	Members   []Member
	Bootstrap bool // make a new cluster of Members when Dir is empty; a restart never does

	Own         trust.Province       // whose registry it is
	Pin         trust.Digest         // of the first national list
	HeadKeys    []*sm2sig.PrivateKey // for the own and hosted provinces; used when the national list names them
	OperatorKey *sm2sig.PrivateKey   // signs status events for authorities that cannot; nil: none
	// PublicLists is the https address under which everybody reaches the Token Status Lists that the province publishes, without their
	// numbers; empty: no places in them are given.
	PublicLists string

	// Witnesses say what other provinces hold of this one; nil: nobody is asked, and an unsettled cluster stays so unless
	// an operator stated that there are none.
	Witnesses Witnesses
	// Founded tells this cluster from others of the same province and pin: a random value made with its configuration.
	// Zero stands for the ids of Members.
	Founded trust.Digest
	// TLS protects the traffic between the nodes. Nil: none, which is refused unless all members are on this machine.
	TLS transport.Credentials
	// PeerClock returns how far this node's clock is behind the median of the other provinces'; false where that is
	// not known. It is called by many goroutines and must not wait; nil: never known.
	PeerClock func() (behind time.Duration, known bool)

	// Permit returns nil when the holder of an access token may have the operator sign events of an authority, or, where authority
	// is empty, change the members of the cluster. The leader asks it about what other nodes hand over, with the token that their
	// caller showed (WithAccess). Nil: nobody may.
	Permit func(token, authority string) error

	// Calls holds handlers for further kinds of calls between the nodes. Open takes ownership of it.
	Calls calls.Table

	Logger *slog.Logger
	Clock  func() time.Time // nil: time.Now

	HeartbeatTimeout  time.Duration // 1 s; how long a follower waits for its leader
	ElectionTimeout   time.Duration // as HeartbeatTimeout
	SnapshotInterval  time.Duration // 2 min; how often a snapshot is thought of
	SnapshotThreshold uint64        // 8192 entries since the last one
	TrailingLogs      uint64        // 10240 entries kept after a snapshot, for followers that are behind

	DiskLimit   time.Duration // 5 s; how long the disk may hang or fail before the process ends
	CanaryEvery time.Duration // 1 s; how often the disk is tried
	Reserve     int64         // bytes of the disk kept for a rescue; 0: none
	Cache       int64         // bytes of what was read of the state that are kept in memory; 0: as store.Config has it

	CompareEvery time.Duration // 5 s; how often a node compares its decisions with the others'

	RollCall time.Duration // 10 s; how often a node looks whether it is still the one that its cluster knows

	Autopilot Autopilot

	AuditRate  int           // 500; signatures a second that are verified again in the background; below 0: none
	AuditEvery time.Duration // 6 h; pause between two audits of everything
	AuditShare float64       // 0.03; of one core's time that the audit may take: 10 million events take a few hours so

	// Exit ends the process when the disk is bad; nil: os.Exit. It must not return.
	Exit func(code int)

	// Reads is the newest format version by whose rules this node judges; 0: national.NewestFormat. Others are for tests of nodes with
	// different programs.
	Reads int

	// For tests; nil: the real ones.
	FS        vfs.FS
	Transport raft.Transport
	Link      calls.Link // with Transport; nil: writes on a follower return ErrNoLeader
	Logs      LogStore
	// Judge refuses commands that the other nodes accept, as a faulty build would. For tests; nil: it refuses nothing.
	Judge func(command any) error
}

// filled checks c and returns it with defaults. All faults are reported at once.
func (c Config) filled() (Config, error) {
	var faults []error
	fault := func(format string, args ...any) { faults = append(faults, fmt.Errorf(format, args...)) }
	if c.Dir == "" {
		fault("Dir: is empty")
	}
	if !c.Own.Valid() {
		fault("Own: %q is no province code", c.Own)
	}
	if c.Pin.IsZero() {
		fault("Pin: the digest of the first national list is missing")
	}
	if c.Logger == nil {
		fault("Logger: is missing")
	}
	seen, self := map[string]bool{}, false
	for _, m := range c.Members {
		if m.ID == "" || m.Address == "" {
			fault("Members: %q at %q, want an id and an address", m.ID, m.Address)
		}
		if seen[m.ID] || seen[m.Address] {
			fault("Members: %q at %q stands twice", m.ID, m.Address)
		}
		seen[m.ID], seen[m.Address] = true, true
		self = self || m.ID == c.NodeID
	}
	if !self {
		fault("NodeID: %q is not among the %d members", c.NodeID, len(c.Members))
	}
	c.defaults()
	if c.HeartbeatTimeout < 10*time.Millisecond || c.ElectionTimeout < c.HeartbeatTimeout {
		fault("HeartbeatTimeout %s, ElectionTimeout %s: want at least 10 ms, and the second not below the first", c.HeartbeatTimeout, c.ElectionTimeout)
	}
	if err := errors.Join(faults...); err != nil {
		return c, fmt.Errorf("checking the configuration of the registry: %w", err)
	}
	return c, nil
}

// checkTraffic checks what a node needs that speaks with the others. Who works on the files of a stopped node speaks with
// nobody, and its cluster may be on many machines all the same.
func (c *Config) checkTraffic() error {
	if c.Transport != nil {
		return nil
	}
	var faults []error
	if _, _, err := net.SplitHostPort(c.Bind); err != nil {
		faults = append(faults, fmt.Errorf("reading Bind: %w", err))
	}
	for _, m := range c.Members {
		if c.TLS == nil && m.Address != "" && !Loopback(m.Address) {
			faults = append(faults, fmt.Errorf("TLS: is missing, and member %s at %s is on another machine; %s", m.ID, m.Address, plainRemedy))
		}
	}
	return errors.Join(faults...)
}

// identity returns what the data directory has to say of itself.
func (c *Config) identity() datadir.Identity {
	return datadir.Identity{Cluster: clusterID(c), Province: c.Own, Pin: c.Pin, Node: c.NodeID, Founding: c.Bootstrap}
}

// clusterID names a cluster by what never changes: its province, its pin, and the random value that was made with its
// configuration, or the nodes that it was started with where there is none.
func clusterID(c *Config) trust.Digest {
	if !c.Founded.IsZero() {
		return sm3.Sum([]byte("hutong/cluster/v2\x00"), []byte(c.Own), []byte{0}, c.Pin[:], c.Founded[:])
	}
	ids := make([]string, 0, len(c.Members))
	for _, m := range c.Members {
		ids = append(ids, m.ID)
	}
	slices.Sort(ids)
	parts := [][]byte{[]byte("hutong/cluster/v1\x00"), []byte(c.Own), {0}, c.Pin[:]}
	for _, id := range ids {
		parts = append(parts, []byte(id), []byte{0})
	}
	return sm3.Sum(parts...)
}

// disk returns the file system that holds Dir.
func (c *Config) disk() vfs.FS {
	if c.FS == nil {
		return store.Disk
	}
	return c.FS
}

func (c *Config) defaults() {
	if c.Advertise == "" {
		c.Advertise = c.Bind
	}
	if c.Clock == nil {
		c.Clock = time.Now
	}
	if c.Exit == nil {
		c.Exit = exitProcess
	}
	set(&c.HeartbeatTimeout, time.Second)
	set(&c.ElectionTimeout, c.HeartbeatTimeout)
	set(&c.SnapshotInterval, 2*time.Minute)
	set(&c.SnapshotThreshold, 8192)
	set(&c.TrailingLogs, 10240)
	set(&c.DiskLimit, 5*time.Second)
	set(&c.CanaryEvery, time.Second)
	set(&c.RollCall, 10*time.Second)
	set(&c.CompareEvery, 5*time.Second)
	c.Autopilot.defaults()
	set(&c.AuditRate, 500)
	set(&c.AuditEvery, 6*time.Hour)
	set(&c.AuditShare, 0.03)
}

func set[T comparable](v *T, def T) {
	var zero T
	if *v == zero {
		*v = def
	}
}

// reads returns the newest format version by whose rules this node judges.
func (c *Config) reads() int { return cmp.Or(c.Reads, national.NewestFormat) }

// now returns the proposer's time.
func (c *Config) now() trust.Time { return trust.TimeOf(c.Clock()) }

// raft returns the settings of the library. The lease is shorter than the heartbeat, so that a leader that is cut
// off steps down before another one can be elected.
func (c *Config) raft() *raft.Config {
	rc := raft.DefaultConfig()
	rc.LocalID = raft.ServerID(c.NodeID)
	rc.HeartbeatTimeout = c.HeartbeatTimeout
	rc.ElectionTimeout = c.ElectionTimeout
	rc.LeaderLeaseTimeout = c.HeartbeatTimeout / 2
	rc.CommitTimeout = min(rc.CommitTimeout, c.HeartbeatTimeout/10)
	rc.SnapshotInterval = c.SnapshotInterval
	rc.SnapshotThreshold = c.SnapshotThreshold
	rc.TrailingLogs = c.TrailingLogs
	rc.BatchApplyCh = true // what is proposed together is written together
	rc.NoSnapshotRestoreOnStart = true
	rc.NoLegacyTelemetry = true
	rc.Logger = transport.Logger(c.Logger)
	return rc
}
