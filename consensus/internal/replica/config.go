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

// MaxPromotionLag is how many entries a node may lag behind the leader when it is promoted.
const MaxPromotionLag = 1000

// A LogStore stores a node's Raft log, term and vote.
type LogStore interface {
	raft.LogStore
	raft.StableStore
}

// AutopilotConfig defines when a node is healthy and whether healthy nodes are promoted
// automatically.
type AutopilotConfig struct {
	Disabled             bool          // only `hutong cluster role ID voter` promotes; health is still tracked
	LastContactThreshold time.Duration // 10 s; how long a healthy node may be without contact with the leader
	MaxTrailingLogs      uint64        // 1000; how many entries a healthy node may lag
	StabilizationTime    time.Duration // 10 s; how long a node must be healthy before it is promoted
}

// Config configures one node. Each part of the registry keeps its own copy and never modifies it.
//
// A zero duration or count selects the default, which is given at the start of the field's comment.
type Config struct {
	Dir           string // the data directory; created if missing
	NodeID        string // one of Members
	BindAddr      string // host:port to listen on
	AdvertiseAddr string // host:port at which the others reach this node; defaults to BindAddr

	// Members lists the cluster's nodes, including this one, as of when the configuration was
	// written. After the bootstrap the registry defines the membership, and Members only supplies
	// addresses.
	Members   []Member
	Bootstrap bool // create a new cluster if Dir is empty; ignored on a restart

	// LocalProvince is the province that runs the cluster.
	LocalProvince trust.Province
	// Pin is the digest of the first national list.
	Pin trust.Digest
	// ClusterNonce is a random value that distinguishes clusters with the same province and pin. If
	// it is zero, the member ids are used instead.
	ClusterNonce trust.Digest
	// HeadKeys sign the province's heads. A key is used once the national list names it.
	HeadKeys []*sm2sig.PrivateKey
	// OperatorKey signs status events for authorities that cannot sign. It may be nil.
	OperatorKey *sm2sig.PrivateKey
	// StorageKeys encrypt the state, the Raft log and backups. If nil, these are unencrypted.
	StorageKeys *atrest.Keys

	// Federation reports which of this province's heads the other provinces have. If it is nil, a
	// recovery finishes only if an operator stated that there is no other province.
	Federation Federation
	// AwaitedMirrors names the mirrors that may have local data that the recovering cluster is
	// missing, because they have not reported during this recovery or have reported more data than
	// it has. The mirrors pass that data to AcceptUpdate themselves. Only Run calls this function,
	// and it may be nil.
	AwaitedMirrors func(*registry.View) []string

	// TLS protects the traffic between the nodes. It may be nil only if all members are on this
	// machine.
	TLS transport.Credentials
	// TLCP, if set, replaces TLS.
	TLCP transport.SecureChannel

	// PeerClockOffset returns how far this node's clock is behind the median of the other
	// provinces, if that is known. It may be nil. It must be safe for concurrent use and must not
	// block.
	PeerClockOffset func() (offset time.Duration, ok bool)

	// PeerProgress returns how many leaves of the local log the other provinces have confirmed, and
	// how many provinces take part. If it is nil, confirmations do not limit writes. It must be
	// safe for concurrent use and must not block. See also Registry.NotifyPeerProgress.
	PeerProgress func(epoch uint64) (size uint64, provinceCount int)

	// Authorize checks forwarded requests on the leader. It returns nil if the access token may act
	// for the authority or, if authority is empty, change the membership. A nil Authorize rejects
	// all such requests.
	Authorize func(token, authority string) error
	// OfficerOf returns the owner of an access token, or the zero value. The leader compares it
	// with the officer that a forwarded proposal or decision names. A nil OfficerOf rejects all
	// such requests.
	OfficerOf func(token string) state.Officer

	CallHandlers transport.HandlerTable // handlers for additional kinds of calls between the nodes
	Logger       *slog.Logger
	Clock        func() time.Time // defaults to time.Now
	Exit         func(code int)   // exits the process after a disk failure and must not return; defaults to os.Exit

	HeartbeatTimeout  time.Duration // 1 s; how long a follower waits for the leader
	ElectionTimeout   time.Duration // HeartbeatTimeout
	SnapshotInterval  time.Duration // 2 min; how often Raft checks whether to take a snapshot
	SnapshotThreshold uint64        // 8192; entries between two snapshots
	// TrailingLogs (10240) is the number of entries kept after a snapshot for lagging followers, if
	// they fit MaxLogBytes.
	TrailingLogs            uint64
	MaxLogBytes             int64         // 64 MiB; bytes of applied entries that the Raft log keeps
	MaxQueuedWrites         int           // 4096; writes that may wait for Raft; additional writes fail with ErrBusy
	DigestCompareInterval   time.Duration // 5 s; how often the node compares its state digest with the others
	MembershipCheckInterval time.Duration // 10 s; how often the node checks that the others still accept it
	Autopilot               AutopilotConfig

	DiskTimeout    time.Duration // 5 s; how long the disk may hang or fail before the process exits
	CanaryInterval time.Duration // 1 s; interval between test writes
	ReserveBytes   int64         // disk space reserved for an emergency; 0 for none
	CacheBytes     int64         // size of the state's block cache; 0 selects the default of store.Config

	CompactionDelay time.Duration // delay between opening the state and starting its compactions; 0 for none

	// AuditRate (500) is the number of stored signatures verified per second in the background. A
	// negative value disables the audit.
	AuditRate     int
	AuditInterval time.Duration // 6 h; pause between two complete audits
	AuditCPUShare float64       // 0.03; share of one core for the audit, at which 10 million events take a few hours

	// For tests. Zero values select the real behavior.
	MaxFormatVersion  int    // the newest format version that the node reads
	MaxClusterVersion uint64 // the newest cluster version that the node supports
	FS                vfs.FS
	Network           transport.Network
	Transport         raft.Transport
	Link              transport.Link // used with Transport; if nil, writes on a follower return ErrNoLeader
	LogStore          LogStore
	CommandFilter     func(command any) error // rejects commands that other nodes accept, as a faulty build would
}

// CheckAndSetDefaults sets the defaults and validates c. It reports all problems at once.
func (c *Config) CheckAndSetDefaults() error {
	c.setDefaults()
	var problems []error
	require := func(ok bool, format string, args ...any) {
		if !ok {
			problems = append(problems, fmt.Errorf(format, args...))
		}
	}

	require(c.Dir != "", "Dir: must not be empty")
	require(c.LocalProvince.Valid(), "LocalProvince: %q is not a province code", c.LocalProvince)
	require(!c.Pin.IsZero(), "Pin: the digest of the first national list is missing")
	require(c.Logger != nil, "Logger: must be set")
	seen := map[string]bool{}
	for _, m := range c.Members {
		require(m.ID != "" && m.Address != "", "Members: %q at %q must have both an id and an address", m.ID, m.Address)
		require(!seen[m.ID] && !seen[m.Address], "Members: %q at %q is listed twice", m.ID, m.Address)
		seen[m.ID] = true
		seen[m.Address] = true
	}

	require(slices.Contains(ServerIDs(c.Servers()), c.NodeID), "NodeID: %q is not among the %d members",
		c.NodeID, len(c.Members))
	require(c.HeartbeatTimeout >= 10*time.Millisecond && c.ElectionTimeout >= c.HeartbeatTimeout,
		"HeartbeatTimeout %s, ElectionTimeout %s: both must be at least 10 ms, and ElectionTimeout must not be less than HeartbeatTimeout",
		c.HeartbeatTimeout, c.ElectionTimeout)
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
	if _, _, err := net.SplitHostPort(c.BindAddr); err != nil {
		problems = append(problems, fmt.Errorf("invalid bind address: %w", err))
	}

	for _, m := range c.Members {
		if c.TLS == nil && c.TLCP == nil && m.Address != "" && !transport.IsLoopback(m.Address) {
			problems = append(
				problems,
				fmt.Errorf("TLS: must be configured because member %s at %s is on another machine; %s",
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

	setDefault(&c.AdvertiseAddr, c.BindAddr)
	setDefault(&c.HeartbeatTimeout, time.Second)
	setDefault(&c.ElectionTimeout, c.HeartbeatTimeout)
	setDefault(&c.SnapshotInterval, 2*time.Minute)
	setDefault(&c.SnapshotThreshold, 8192)
	setDefault(&c.TrailingLogs, 10240)
	setDefault(&c.MaxLogBytes, 64<<20)
	setDefault(&c.MaxQueuedWrites, 4096)
	setDefault(&c.DiskTimeout, 5*time.Second)
	setDefault(&c.CanaryInterval, time.Second)
	setDefault(&c.MembershipCheckInterval, 10*time.Second)
	setDefault(&c.DigestCompareInterval, 5*time.Second)
	setDefault(&c.Autopilot.LastContactThreshold, 10*time.Second)
	setDefault(&c.Autopilot.MaxTrailingLogs, MaxPromotionLag)
	setDefault(&c.Autopilot.StabilizationTime, 10*time.Second)
	setDefault(&c.AuditRate, 500)
	setDefault(&c.AuditInterval, 6*time.Hour)
	setDefault(&c.AuditCPUShare, 0.03)
}

func setDefault[T comparable](v *T, def T) { *v = cmp.Or(*v, def) }

// Identity returns the identity that the data directory must have.
func (c Config) Identity() datadir.Identity {
	return datadir.Identity{
		Cluster:  c.ClusterID(),
		Province: c.LocalProvince,
		Pin:      c.Pin,
		Node:     c.NodeID,
		Founding: c.Bootstrap,
		Version:  c.NewestClusterVersion(),
	}
}

// NewestClusterVersion returns the newest cluster version that this node supports.
func (c Config) NewestClusterVersion() uint64 {
	return cmp.Or(c.MaxClusterVersion, state.MaxClusterVersion)
}

// ClusterID identifies the cluster by values that never change: LocalProvince, Pin, and either
// ClusterNonce or, if that is zero, the ids of the members.
func (c Config) ClusterID() trust.Digest {
	parts := [][]byte{[]byte("hutong/cluster/v1\x00"), []byte(c.LocalProvince), {0}, c.Pin[:], c.ClusterNonce[:]}
	if c.ClusterNonce.IsZero() {
		for _, id := range slices.Sorted(slices.Values(ServerIDs(c.Servers()))) {
			parts = append(parts, []byte(id), []byte{0})
		}
	}

	return sm3.Sum(parts...)
}

// FileSystem returns the file system of Dir.
func (c Config) FileSystem() vfs.FS { return cmp.Or(c.FS, store.DiskFS) }

// Now returns the time for a command.
func (c Config) Now() trust.Time { return trust.TimeOf(c.Clock()) }

// Timeout returns how long a write waits for a leader. It is long enough for an election.
func (c Config) Timeout() time.Duration { return 4 * c.ElectionTimeout }

// StoreConfig returns the configuration of the state's database.
func (c Config) StoreConfig() store.Config {
	return store.Config{
		FS:              c.FileSystem(),
		Dir:             c.FileSystem().PathJoin(c.Dir, "state"),
		Cluster:         c.ClusterID(),
		Logger:          c.Logger,
		CacheBytes:      c.CacheBytes,
		Keys:            c.StorageKeys,
		CompactionDelay: c.CompactionDelay,
	}
}

// RaftConfig returns the configuration of the Raft library.
func (c Config) RaftConfig() *raft.Config {
	raftCfg := raft.DefaultConfig()
	raftCfg.LocalID = raft.ServerID(c.NodeID)
	raftCfg.HeartbeatTimeout = c.HeartbeatTimeout
	raftCfg.ElectionTimeout = c.ElectionTimeout
	raftCfg.LeaderLeaseTimeout = c.HeartbeatTimeout / 2 // a partitioned leader steps down before another can be elected
	raftCfg.CommitTimeout = min(raftCfg.CommitTimeout, c.HeartbeatTimeout/10)
	raftCfg.SnapshotInterval = c.SnapshotInterval
	raftCfg.SnapshotThreshold = c.SnapshotThreshold
	raftCfg.TrailingLogs = c.TrailingLogs
	raftCfg.BatchApplyCh = true // concurrent proposals share a disk write
	raftCfg.NoSnapshotRestoreOnStart = true
	raftCfg.NoLegacyTelemetry = true
	raftCfg.Logger = transport.NewRaftLogger(c.Logger)
	return raftCfg
}

// Federation gives access to the clusters of other provinces, which store what this cluster has
// published.
type Federation interface {
	// QueryHeads asks peers of other provinces for their heads and returns the responses that
	// arrive before ctx is done. It asks the connected peers and, unless connectedOnly is true, a
	// peer of every other province. It also fetches missing data in the background and passes it to
	// AcceptUpdate or StageLeaves.
	QueryHeads(ctx context.Context, connectedOnly bool) []HeadReport
}

// A HeadReport is the response of one peer.
type HeadReport struct {
	Province  trust.Province // the peer's province
	Heads     [][]byte       // unverified heads, of any province, that this cluster does not have
	IsLagging bool           // the peer may be missing heads that its cluster has confirmed
}
