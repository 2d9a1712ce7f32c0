package connector

import (
	"cmp"
	"context"
	"log/slog"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/tools/connector/compare"
	"github.com/hutong-project/hutong/node/tools/connector/remote"
	"github.com/hutong-project/hutong/node/tools/connector/snapshot"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A Source provides an authority's rows.
type Source = snapshot.Source

// A Signer is an authority that signs its own batches and heartbeats.
type Signer = remote.Signer

// A Profile gives the connector of a store access as one authority. The node tells which authority that is.
type Profile struct {
	Name  string // identifies the profile in messages, for example by its file name
	Token string
	Err   error // why the profile cannot be used, or nil
}

// Config holds the dependencies and settings of a Connector.
type Config struct {
	Client   *client.Client
	Token    string // the authority's token
	Signer   Signer // nil if the operator signs
	Source   Source
	StateDir string // the state directory; created if it is missing
	Log      *slog.Logger

	// Profiles makes the source a store, whose rows belong to many authorities; Token and Signer are then
	// unused. It is called before each comparison, and returns the profiles of the authorities to connect.
	// An error stops all heartbeats until a call succeeds.
	Profiles func() ([]Profile, error)

	Progress ProgressCallbacks
	// OnOutcome receives the result of each pass of Run. It may be nil.
	OnOutcome func(PassOutcome, error)

	// SourceName distinguishes the source from the authority's other sources. The default is
	// statuslog.DefaultSource.
	SourceName string
	// StatusByWord maps the source's own status words to statuses. 正常 means valid unless it is in
	// the map.
	StatusByWord map[string]statuslog.Status
	// Zone applies to times that have no time zone. The default is China.
	Zone *time.Location
	// PollInterval is the time between two passes of Run. The default is DefaultPollInterval.
	PollInterval time.Duration
	// CompareInterval is the longest time between two comparisons of a source that supports
	// incremental reads. The default is DefaultCompareInterval.
	CompareInterval time.Duration
	// DailyChangeLimit is the number of changes of one kind per day that need no confirmation. The
	// default depends on the size of the table. In a store, the limit applies to the whole table.
	DailyChangeLimit int
	// DryRun makes the connector send nothing and leave its state unchanged; the report lists the
	// events instead. It is meant for a single call of RunPass.
	DryRun bool

	// OnAudit is for tests, and must be safe for concurrent use. If it is set, each comparison is repeated without
	// skipping any row.
	OnAudit func(compare.Audit)
}

// The defaults of Config.
const (
	DefaultPollInterval    = time.Second
	DefaultCompareInterval = 10 * time.Minute
)

// ProgressCallbacks holds the callbacks through which a Connector reports on long-running work.
// Each may be nil, and must be safe for concurrent use.
type ProgressCallbacks struct {
	// OnRead is called with the number of rows read during the first pass. total is 0 if it is
	// unknown.
	OnRead func(done, total uint64)
	// OnSend is called with the number of changed rows that a pass has processed. In a store, it is
	// called with the number of rows that the first comparison has processed.
	OnSend func(done, total uint64)
	// OnList is called with the number of listings that RunPass has sent from the backlog. total is always 0.
	OnList func(done, total uint64)
	// OnPassDone is called when the other callbacks pause: at the end of RunPass, and in Run after the first
	// comparison and after each later report of changes.
	OnPassDone func()
}

// withDefaults returns cfg with a value for each setting.
func (cfg *Config) withDefaults() Config {
	filled := *cfg
	filled.PollInterval = cmp.Or(cfg.PollInterval, DefaultPollInterval)
	filled.CompareInterval = cmp.Or(cfg.CompareInterval, DefaultCompareInterval)
	filled.Zone = cmp.Or(cfg.Zone, trust.ChinaZone)
	filled.SourceName = cmp.Or(cfg.SourceName, statuslog.DefaultSource)
	return filled
}

func (cfg *Config) newNode() *remote.Node {
	return &remote.Node{Client: cfg.Client, Signer: cfg.Signer, Log: cfg.Log}
}

// PushHeartbeat sends heartbeat to cfg.Client, signed by cfg.Signer if there is one. It returns the
// updated profile. Errors are those of the signer and of [client.Client.PushHeartbeat].
func (cfg *Config) PushHeartbeat(ctx context.Context, heartbeat api.IssuerHeartbeat) (api.AuthorityProfile, error) {
	return cfg.newNode().PushHeartbeat(ctx, cfg.Token, heartbeat)
}
