package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus/datadir"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/crypto/sm4/atrest"
	"github.com/hutong-project/hutong/trust/registry"
)

// MaxLag is how many entries a node may lag behind the leader when it is promoted.
const MaxLag = 1000

// A LogStore stores a node's Raft log, term and vote.
type LogStore interface {
	raft.LogStore
	raft.StableStore
}

// Autopilot defines when a node is healthy and whether healthy nodes are promoted automatically.
type Autopilot struct {
	Off           bool          // only `hutong cluster role ID voter` promotes; health is still tracked
	LastContact   time.Duration // 10 s; how long a healthy node may be without contact to the leader
	MaxTrailing   uint64        // 1000; how many entries a healthy node may lag
	Stabilization time.Duration // 10 s; how long a node must be healthy before it is promoted
}

// Config configures one node. Each part of the registry keeps its own copy and never modifies it.
//
// A zero duration or count selects the default at the start of its comment.
type Config struct {
	Dir       string // the data directory; created if missing
	NodeID    string // one of Members
	Bind      string // host:port to listen on
	Advertise string // host:port at which the others reach this node; empty: Bind

	// Members are the nodes when the configuration was written, including this one. After the
	// bootstrap the registry defines the membership, and Members only supplies addresses.
	Members   []Member
	Bootstrap bool // create a new cluster if Dir is empty; ignored on a restart

	// the province that runs the cluster
	Own trust.Province
	// digest of the first national list
	Pin trust.Digest
	// random value that distinguishes clusters of one province and pin; zero: the member ids do
	Founded trust.Digest
	// used once the national list names them
	HeadKeys []*sm2sig.PrivateKey
	// signs status events for authorities that cannot; may be nil
	OperatorKey *sm2sig.PrivateKey
	// encrypt the state, the Raft log and backups; nil: plain
	Storage *atrest.Keys

	// Federation reports which of this province's heads the other provinces have. If it is nil, a
	// recovery finishes only if an operator stated that there is no other province.
	Federation Federation
	// Mirrors names the mirrors that may have own data that the recovering cluster lacks: they have
	// not reported during this recovery, or have reported more. They pass it to AcceptUpdate
	// themselves. Only Run calls it, and it may be nil.
	Mirrors func(*registry.View) []string

	// TLS protects the traffic between the nodes. It may be nil only if all members are on this
	// machine.
	TLS transport.Credentials
	// TLCP, if set, replaces TLS.
	TLCP transport.Channel

	// PeerClock returns how far this node's clock is behind the median of the other provinces, if
	// that is known. It may be nil. It must be safe for concurrent use and must not block.
	PeerClock func() (behind time.Duration, known bool)

	// PeerProgress returns how many leaves of the own log the other provinces have confirmed, and
	// how many provinces take part. If it is nil, they do not limit writes. It must be safe for
	// concurrent use and must not block. See also Registry.PeerConfirmed.
	PeerProgress func(epoch uint64) (size uint64, provinces int)

	// Permit authorizes forwarded requests on the leader. It returns nil if the access token may
	// act for the authority or, if authority is empty, change the membership. A nil Permit rejects
	// all such requests.
	Permit func(token, authority string) error
	// OfficerOf returns the owner of an access token, or the zero value. The leader compares it
	// with the officer that a forwarded proposal or decision names. A nil OfficerOf rejects all
	// such requests.
	OfficerOf func(token string) state.Officer

	Calls  transport.Table // handlers for additional kinds of calls between the nodes
	Logger *slog.Logger
	Clock  func() time.Time // nil: time.Now
	Exit   func(code int)   // exits the process after a disk failure and must not return; nil: os.Exit

	HeartbeatTimeout  time.Duration // 1 s; how long a follower waits for the leader
	ElectionTimeout   time.Duration // HeartbeatTimeout
	SnapshotInterval  time.Duration // 2 min; how often Raft checks whether to take a snapshot
	SnapshotThreshold uint64        // 8192; entries between two snapshots
	TrailingLogs      uint64        // 10240; entries kept after a snapshot for lagging followers, if they fit LogBytes
	LogBytes          int64         // 64 MiB; bytes of applied entries that the Raft log keeps
	MaxQueued         int           // 4096; writes that may wait for Raft; further ones fail with ErrBusy
	CompareEvery      time.Duration // 5 s; how often the node compares its state digest with the others
	MembershipCheck   time.Duration // 10 s; how often the node checks that the others still accept it
	Autopilot         Autopilot

	DiskLimit   time.Duration // 5 s; how long the disk may hang or fail before the process exits
	CanaryEvery time.Duration // 1 s; interval between test writes
	Reserve     int64         // bytes of disk space reserved for an emergency; 0: none
	Cache       int64         // bytes of the state's block cache; 0: the default of store.Config

	CompactionDelay time.Duration // from opening the state until its compactions start; 0: at once

	AuditRate  int           // 500; stored signatures verified per second in the background; negative: none
	AuditEvery time.Duration // 6 h; pause between two complete audits
	AuditShare float64       // 0.03; share of one core for the audit, at which 10 million events take a few hours

	// For tests. Zero values select the real behavior.
	Reads     int    // the newest format version that the node reads
	Supports  uint64 // the newest cluster version that the node supports
	FS        vfs.FS
	Network   transport.Network
	Transport raft.Transport
	Link      transport.Link // with Transport; if nil, writes on a follower return ErrNoLeader
	Logs      LogStore
	Judge     func(command any) error // rejects commands that other nodes accept, as a faulty build would
}

// Fill sets the defaults and validates c. It reports all problems at once.
func (c *Config) Fill() error {
	c.setDefaults()
	var problems []error
	require := func(ok bool, format string, args ...any) {
		if !ok {
			problems = append(problems, fmt.Errorf(format, args...))
		}
	}

	require(c.Dir != "", "Dir: is empty")
	require(c.Own.Valid(), "Own: %q is not a province code", c.Own)
	require(!c.Pin.IsZero(), "Pin: the digest of the first national list is missing")
	require(c.Logger != nil, "Logger: is missing")
	seen := map[string]bool{}
	for _, m := range c.Members {
		require(m.ID != "" && m.Address != "", "Members: %q at %q, want an id and an address", m.ID, m.Address)
		require(!seen[m.ID] && !seen[m.Address], "Members: %q at %q is listed twice", m.ID, m.Address)
		seen[m.ID] = true
		seen[m.Address] = true
	}

	require(slices.Contains(IDs(c.Servers()), c.NodeID), "NodeID: %q is not among the %d members",
		c.NodeID, len(c.Members))
	require(
		c.HeartbeatTimeout >= 10*time.Millisecond && c.ElectionTimeout >= c.HeartbeatTimeout,
		"HeartbeatTimeout %s, ElectionTimeout %s: want at least 10 ms, and the second not below the first",
		c.HeartbeatTimeout, c.ElectionTimeout,
	)
	if err := errors.Join(problems...); err != nil {
		return fmt.Errorf("checking the configuration of the registry: %w", err)
	}

	return nil
}

// CheckNetwork validates the settings that only a running node needs. Tools that work on the files
// of a stopped node skip it.
func (c Config) CheckNetwork() error {
	if c.Transport != nil {
		return nil
	}

	var problems []error
	if _, _, err := net.SplitHostPort(c.Bind); err != nil {
		problems = append(problems, fmt.Errorf("reading Bind: %w", err))
	}

	for _, m := range c.Members {
		if c.TLS == nil && c.TLCP == nil && m.Address != "" && !transport.Loopback(m.Address) {
			problems = append(
				problems,
				fmt.Errorf("TLS: is missing, and member %s at %s is on another machine; %s",
					m.ID, m.Address, RemedyNoTLS),
			)
		}
	}

	return errors.Join(problems...)
}

func (c *Config) setDefaults() {
	if c.Clock == nil {
		c.Clock = time.Now
	}

	if c.Exit == nil {
		c.Exit = os.Exit
	}

	set(&c.Advertise, c.Bind)
	set(&c.HeartbeatTimeout, time.Second)
	set(&c.ElectionTimeout, c.HeartbeatTimeout)
	set(&c.SnapshotInterval, 2*time.Minute)
	set(&c.SnapshotThreshold, 8192)
	set(&c.TrailingLogs, 10240)
	set(&c.LogBytes, 64<<20)
	set(&c.MaxQueued, 4096)
	set(&c.DiskLimit, 5*time.Second)
	set(&c.CanaryEvery, time.Second)
	set(&c.MembershipCheck, 10*time.Second)
	set(&c.CompareEvery, 5*time.Second)
	set(&c.Autopilot.LastContact, 10*time.Second)
	set(&c.Autopilot.MaxTrailing, MaxLag)
	set(&c.Autopilot.Stabilization, 10*time.Second)
	set(&c.AuditRate, 500)
	set(&c.AuditEvery, 6*time.Hour)
	set(&c.AuditShare, 0.03)
}

func set[T comparable](v *T, def T) { *v = cmp.Or(*v, def) }

// Identity returns the identity that the data directory must have.
func (c Config) Identity() datadir.Identity {
	return datadir.Identity{
		Cluster:  c.ClusterID(),
		Province: c.Own,
		Pin:      c.Pin,
		Node:     c.NodeID,
		Founding: c.Bootstrap,
		Version:  c.NewestVersion(),
	}
}

// NewestVersion returns the newest cluster version that this node supports.
func (c Config) NewestVersion() uint64 { return cmp.Or(c.Supports, state.NewestClusterVersion) }

// ClusterID identifies the cluster by values that never change: Own, Pin, and Founded or else the
// ids of the members.
func (c Config) ClusterID() trust.Digest {
	parts := [][]byte{[]byte("hutong/cluster/v1\x00"), []byte(c.Own), {0}, c.Pin[:], c.Founded[:]}
	if c.Founded.IsZero() {
		for _, id := range slices.Sorted(slices.Values(IDs(c.Servers()))) {
			parts = append(parts, []byte(id), []byte{0})
		}
	}

	return sm3.Sum(parts...)
}

// Disk returns the file system of Dir.
func (c Config) Disk() vfs.FS { return cmp.Or(c.FS, store.Disk) }

// Now returns the time for a command.
func (c Config) Now() trust.Time { return trust.TimeOf(c.Clock()) }

// Timeout returns how long a write waits for a leader. It is long enough for an election.
func (c Config) Timeout() time.Duration { return 4 * c.ElectionTimeout }

// Store returns the configuration of the state's database.
func (c Config) Store() store.Config {
	return store.Config{
		FS:              c.Disk(),
		Dir:             c.Disk().PathJoin(c.Dir, "state"),
		Cluster:         c.ClusterID(),
		Logger:          c.Logger,
		Cache:           c.Cache,
		Keys:            c.Storage,
		CompactionDelay: c.CompactionDelay,
	}
}

// Raft returns the configuration of the Raft library.
func (c Config) Raft() *raft.Config {
	rc := raft.DefaultConfig()
	rc.LocalID = raft.ServerID(c.NodeID)
	rc.HeartbeatTimeout = c.HeartbeatTimeout
	rc.ElectionTimeout = c.ElectionTimeout
	rc.LeaderLeaseTimeout = c.HeartbeatTimeout / 2 // a partitioned leader steps down before another can be elected
	rc.CommitTimeout = min(rc.CommitTimeout, c.HeartbeatTimeout/10)
	rc.SnapshotInterval = c.SnapshotInterval
	rc.SnapshotThreshold = c.SnapshotThreshold
	rc.TrailingLogs = c.TrailingLogs
	rc.BatchApplyCh = true // concurrent proposals share a disk write
	rc.NoSnapshotRestoreOnStart = true
	rc.NoLegacyTelemetry = true
	rc.Logger = transport.Logger(c.Logger)
	return rc
}

// Federation are the clusters of other provinces, which store what this one published.
type Federation interface {
	// QueryHeads asks peers of other provinces for their heads and returns the responses that
	// arrive before ctx is done. It asks the connected peers and, unless connected is true, a peer
	// of every other province. It also fetches missing data in the background and passes it to
	// AcceptUpdate or StageLeaves.
	QueryHeads(ctx context.Context, connected bool) []HeadReport
}

// A HeadReport is the response of one peer.
type HeadReport struct {
	Province trust.Province // the peer's province
	Heads    [][]byte       // unverified heads of any province that this cluster lacks
	Lagging  bool           // the peer may lack heads that its cluster has confirmed
}
