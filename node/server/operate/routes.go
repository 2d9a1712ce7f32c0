// Package operate serves the routes for a province's operators and their monitoring: the state of
// the node and of the federation, the liveness and readiness probes, metrics and their recent
// history, changes to the membership of the cluster, and backups. A mirror serves the subset that
// applies to it.
//
// Readiness says whether this server's verdicts can be relied on, for example that it has caught up
// and that its clock is plausible. Old data of another province is only a warning: all nodes would
// have that problem together, and a load balancer would take them all out of service.
package operate

import (
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/base/expiry"
	"github.com/hutong-project/hutong/node/security/tlcp"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
)

// Config holds the settings and dependencies of a Handler. Every field may be zero.
type Config struct {
	Membership Membership      // nil disables the cluster routes
	Backups    BackupProvider  // nil disables the snapshot route
	Reporter   ClusterReporter // nil disables reports and backup links
	Metrics    http.Handler    // nil disables the metrics route

	// The sources of the node's state and readiness.
	Mirror             MirrorReporter // nil for a node
	Peers              PeerReporter
	Health             HealthReporter
	ClusterCertificate ClusterCertificate
	TLCP               *tlcp.Config // of the API

	AdmittedMirrors func() []api.AdmittedMirror
	SettingsState   func() api.SettingsState
	// FormatVersion returns the newest format version that all nodes and mirrors of the local province
	// can read. It is nil for a mirror, which cannot know that.
	FormatVersion func() uint64

	DoubtWarnings    func() []string // about statuses in doubt
	TLCPWarnings     func() []string // about the pair in tlcp-federation.pem
	KeyServerWarning func() string   // returns KeyServerWarning, DoubleSignWarning or ""
	// RecoveryWarning is called while the cluster recovers, and may return "".
	RecoveryWarning func(*registry.View) string

	Deadlines    func() []expiry.Deadline // every deadline that the node or mirror depends on; required
	UsageRecords UsageRecords             // nil if usage records are disabled
}

// A Handler reports on the node and changes its cluster. The zero value is ready for Feature.
type Handler struct {
	*route.Shared
	cfg         Config
	keyIDs      []trust.Digest
	bundle      *api.BundleState // as of the start, because a later installation takes effect only with a restart
	backupMu    sync.Mutex       // allows one backup at a time
	directoryMu sync.Mutex       // see respondFromDirectory

	cachedPeerClaims atomic.Pointer[peerClaims]
	isRunning        atomic.Bool // Shared and cfg are set
}

// New returns a Handler.
func New(s *route.Shared, cfg Config) *Handler { return &Handler{Shared: s, cfg: cfg} }

// Routes returns the routes of h.
func (h *Handler) Routes() []route.Route {
	noCluster := h.cfg.Membership == nil
	noBackupLinks := h.cfg.Backups == nil || h.cfg.Reporter == nil
	return route.WithAuditBody(auditBody, []route.Route{
		{
			Pattern:   "GET /v1/trust-lists",
			Policy:    route.Anyone,
			Audit:     route.AuditLookup,
			Class:     route.OtherEndpoint,
			Handle:    h.handleTrustLists,
			SummaryZH: "各省信任清单的状态",
			SummaryEN: "State of each province's trust list",
			Response:  []api.ProvinceState{},
		},
		{
			Pattern:            "GET /v1/trust-lists/{province}/anchors",
			Policy:             route.Anyone,
			Audit:              route.AuditLookup,
			Class:              route.OtherEndpoint,
			Handle:             h.handleSearchAnchors,
			SummaryZH:          "查找某省的信任锚",
			SummaryEN:          "Search a province's anchors",
			AllowedQueryParams: "search",
			Response:           api.AnchorSearch{},
		},
		{
			Pattern:   "GET /v1/trust-lists/{province}/authorities",
			Policy:    route.Anyone,
			Audit:     route.AuditLookup,
			Class:     route.OtherEndpoint,
			Handle:    h.handleListedAuthorities,
			SummaryZH: "某省信任清单中的机关代码",
			SummaryEN: "The authorities in a province's trust list",
			Response:  api.ListedAuthorities{},
		},
		{
			Pattern:   "GET /v1/trust-lists/{province}/types",
			Policy:    route.Anyone,
			Audit:     route.AuditLookup,
			Class:     route.OtherEndpoint,
			Handle:    h.handleListedTypes,
			SummaryZH: "某省信任清单中的证照类型",
			SummaryEN: "The credential types in a province's trust list",
			Response:  api.ListedTypes{},
		},
		{
			Pattern:   "GET /v1/heads",
			Policy:    route.Anyone,
			Audit:     route.AuditLookup,
			Class:     route.OtherEndpoint,
			Handle:    h.handleHeads,
			SummaryZH: "各省最新的状态公告",
			SummaryEN: "Each province's newest head",
			Response:  []api.HeadState{},
		},
		{
			Pattern:   "GET /v1/first-heartbeats",
			Policy:    route.Anyone,
			Audit:     route.AuditLookup,
			Class:     route.OtherEndpoint,
			Handle:    h.handleFirstHeartbeats,
			SummaryZH: "晚于状态覆盖起始时间的首次心跳",
			SummaryEN: "First heartbeats that are later than the start of coverage in the trust list",
			Response:  []api.FirstHeartbeat{},
		},
		{
			Pattern:   "GET /v1/federation",
			Policy:    route.AnonymousOrOperator,
			Audit:     route.AuditLookup,
			Class:     route.OtherEndpoint,
			Handle:    h.handleFederation,
			SummaryZH: "与各省的互通情况",
			SummaryEN: "State of the exchange with each province",
			Response:  api.FederationState{},
		},
		{
			Pattern:            "GET /v1/federation/evidence",
			Policy:             route.Anyone,
			Audit:              route.AuditLookup,
			Class:              route.OtherEndpoint,
			Handle:             h.handleEvidence,
			SummaryZH:          "自相矛盾的证据",
			SummaryEN:          "Proofs of equivocation",
			ResponseMediaTypes: "application/json",
		},
		{
			Pattern:            "GET /v1/snapshot",
			Policy:             route.OperatorOnly,
			Audit:              route.AuditChange,
			Class:              route.OtherEndpoint,
			Handle:             h.handleSnapshot,
			Disabled:           h.cfg.Backups == nil,
			SummaryZH:          "备份",
			SummaryEN:          "Take a backup",
			RequiredToken:      "operator",
			ResponseMediaTypes: "application/vnd.hutong.backup",
		},
		{
			Pattern:       "POST /v1/snapshot-links",
			Policy:        route.OperatorOnly,
			Audit:         route.AuditChange,
			Class:         route.OtherEndpoint,
			Handle:        h.handleCreateBackupLink,
			Disabled:      noBackupLinks,
			SummaryZH:     "生成一次性备份链接",
			SummaryEN:     "Create a single-use backup link",
			RequiredToken: "operator",
			Response:      BackupLink{},
		},
		{ // the ticket authorizes the request
			Pattern:            "GET /v1/snapshot-links/{ticket}",
			Policy:             route.Anyone,
			Audit:              route.AuditChange,
			Class:              route.OtherEndpoint,
			Handle:             h.handleRedeemBackupLink,
			Disabled:           noBackupLinks,
			SummaryZH:          "凭链接下载备份",
			SummaryEN:          "Take a backup through a link",
			ResponseMediaTypes: "application/vnd.hutong.backup",
		},
		{
			Pattern:            "GET /v1/audit/checkpoint",
			Policy:             route.OperatorOnly,
			Audit:              route.AuditLookup,
			Class:              route.OtherEndpoint,
			Handle:             h.handleAuditCheckpoint,
			Disabled:           h.AuditLog == nil,
			SummaryZH:          "审计日志的最新检查点",
			SummaryEN:          "The latest segment signature of the audit log",
			RequiredToken:      "operator",
			ResponseMediaTypes: "application/json",
		},
		{
			Pattern:       "GET /v1/cluster/reports",
			Policy:        route.OperatorOnly,
			Audit:         route.AuditLookup,
			Class:         route.OtherEndpoint,
			Handle:        h.handleReports,
			Disabled:      h.cfg.Reporter == nil,
			SummaryZH:     "各节点运行情况和核验量统计",
			SummaryEN:     "Disk space, deadlines, backups and load of each node, and the number of checks",
			RequiredToken: "operator",
			Response:      Reports{},
		},
		{
			Pattern:       "GET /v1/cluster/members",
			Policy:        route.OperatorOnly,
			Audit:         route.AuditLookup,
			Class:         route.OtherEndpoint,
			Handle:        h.handleListMembers,
			Disabled:      noCluster,
			SummaryZH:     "集群成员",
			SummaryEN:     "The nodes of the cluster",
			RequiredToken: "operator",
			Response:      api.Cluster{},
		},
		{
			Pattern:       "POST /v1/cluster/join-tokens",
			Policy:        route.OperatorOnly,
			Audit:         route.AuditChange,
			Class:         route.OtherEndpoint,
			Handle:        h.handleCreateJoinToken,
			Disabled:      noCluster,
			SummaryZH:     "签发加入集群的令牌",
			SummaryEN:     "Create a join token",
			RequiredToken: "operator",
			Request:       api.TokenRequest{},
			Response:      api.JoinToken{},
		},
		{
			Pattern:       "POST /v1/cluster/promote",
			Policy:        route.OperatorOnly,
			Audit:         route.AuditChange,
			Class:         route.OtherEndpoint,
			Handle:        h.handleChangeMember,
			Disabled:      noCluster,
			SummaryZH:     "授予成员投票权",
			SummaryEN:     "Make a member a voter",
			RequiredToken: "operator",
			Request:       api.MemberChange{},
			Response:      api.MemberChangeResponse{},
		},
		{
			Pattern:       "POST /v1/cluster/demote",
			Policy:        route.OperatorOnly,
			Audit:         route.AuditChange,
			Class:         route.OtherEndpoint,
			Handle:        h.handleChangeMember,
			Disabled:      noCluster,
			SummaryZH:     "取消成员投票权",
			SummaryEN:     "Make a member a non-voter",
			RequiredToken: "operator",
			Request:       api.MemberChange{},
			Response:      api.MemberChangeResponse{},
		},
		{
			Pattern:       "POST /v1/cluster/remove",
			Policy:        route.OperatorOnly,
			Audit:         route.AuditChange,
			Class:         route.OtherEndpoint,
			Handle:        h.handleChangeMember,
			Disabled:      noCluster,
			SummaryZH:     "移除成员",
			SummaryEN:     "Remove a member",
			RequiredToken: "operator",
			Request:       api.MemberChange{},
			Response:      api.MemberChangeResponse{},
		},
		{
			Pattern:       "POST /v1/cluster/move",
			Policy:        route.OperatorOnly,
			Audit:         route.AuditChange,
			Class:         route.OtherEndpoint,
			Handle:        h.handleChangeMember,
			Disabled:      noCluster,
			SummaryZH:     "变更成员地址",
			SummaryEN:     "Change a member's address",
			RequiredToken: "operator",
			Request:       api.MemberChange{},
			Response:      api.MemberChangeResponse{},
		},
		{
			Pattern:       "POST /v1/cluster/transfer-leader",
			Policy:        route.OperatorOnly,
			Audit:         route.AuditChange,
			Class:         route.OtherEndpoint,
			Handle:        h.handleChangeMember,
			Disabled:      noCluster,
			SummaryZH:     "切换主节点",
			SummaryEN:     "Transfer leadership",
			RequiredToken: "operator",
			Request:       api.MemberChange{},
			Response:      api.MemberChangeResponse{},
		},
		{
			Pattern:       "POST /v1/cluster/give-up",
			Policy:        route.OperatorOnly,
			Audit:         route.AuditChange,
			Class:         route.OtherEndpoint,
			Handle:        h.handleGiveUpOnProvince,
			Disabled:      noCluster,
			SummaryZH:     "恢复时不再等待某省",
			SummaryEN:     "Finish a recovery without waiting for a province",
			RequiredToken: "operator",
			Request:       api.GiveUpRequest{},
			Response:      api.MemberChangeResponse{},
		},
		{
			Pattern:       "GET /v1/cluster/loss",
			Policy:        route.OperatorOnly,
			Audit:         route.AuditLookup,
			Class:         route.OtherEndpoint,
			Handle:        h.handleLossReport,
			Disabled:      noCluster,
			SummaryZH:     "最近一次恢复的报告",
			SummaryEN:     "The report of the latest recovery",
			RequiredToken: "operator",
			Response:      registry.Loss{},
		},
		{
			Pattern:       "POST /v1/cluster/loss",
			Policy:        route.OperatorOnly,
			Audit:         route.AuditChange,
			Class:         route.OtherEndpoint,
			Handle:        h.handleAcknowledgeLoss,
			Disabled:      noCluster,
			SummaryZH:     "确认已阅恢复报告",
			SummaryEN:     "Acknowledge the report of a recovery",
			RequiredToken: "operator",
			Request:       api.LossAcknowledgement{},
			Response:      registry.Loss{},
		},
		{
			Pattern:       "GET /v1/cluster/upgrade",
			Policy:        route.OperatorOnly,
			Audit:         route.AuditLookup,
			Class:         route.OtherEndpoint,
			Handle:        h.handleVersions,
			Disabled:      noCluster,
			SummaryZH:     "升级进度",
			SummaryEN:     "The progress of an upgrade",
			RequiredToken: "operator",
			Response:      api.Versions{},
		},
		{
			Pattern:       "POST /v1/cluster/upgrade",
			Policy:        route.OperatorOnly,
			Audit:         route.AuditChange,
			Class:         route.OtherEndpoint,
			Handle:        h.handleFinalizeUpgrade,
			Disabled:      noCluster,
			SummaryZH:     "确认升级",
			SummaryEN:     "Finalize an upgrade",
			RequiredToken: "operator",
			Response:      api.Versions{},
		},
		{ // the cluster checks the join token
			Pattern:       "POST /v1/cluster/join",
			Policy:        route.Anyone,
			Audit:         route.AuditChange,
			Class:         route.OtherEndpoint,
			Handle:        h.handleJoin,
			Disabled:      noCluster,
			SummaryZH:     "加入集群",
			SummaryEN:     "Join the cluster",
			RequiredToken: "join token",
			Request:       api.Join{},
			Response:      api.Cluster{},
		},
		{
			Pattern:   "GET /v1/node",
			Policy:    route.Anyone,
			Audit:     route.AuditNone,
			Class:     route.OtherEndpoint,
			Handle:    h.handleNodeState,
			SummaryZH: "节点状态",
			SummaryEN: "State of this node",
			Response:  api.NodeState{},
		},
		{
			Pattern:            "GET /livez",
			Policy:             route.Anyone,
			Audit:              route.AuditNone,
			Class:              route.OtherEndpoint,
			Handle:             handleLivez,
			SummaryZH:          "存活检查",
			SummaryEN:          "Liveness of the process",
			ResponseMediaTypes: "text/plain",
		},
		{
			Pattern:            "GET /readyz",
			Policy:             route.Anyone,
			Audit:              route.AuditNone,
			Class:              route.OtherEndpoint,
			Handle:             h.handleReadyz,
			SummaryZH:          "就绪检查",
			SummaryEN:          "Whether this node's verdicts can be relied on",
			AllowedQueryParams: "verbose",
			ResponseMediaTypes: "text/plain",
		},
		{
			Pattern:            "GET /metrics",
			Policy:             route.Anyone,
			Audit:              route.AuditNone,
			Class:              route.OtherEndpoint,
			Handle:             h.handleMetrics,
			Disabled:           h.cfg.Metrics == nil,
			SummaryZH:          "指标",
			SummaryEN:          "Prometheus metrics",
			ResponseMediaTypes: "text/plain",
		},
	})
}

func (h *Handler) handleMetrics(c *route.Call) error {
	h.cfg.Metrics.ServeHTTP(c.W, c.R)
	return nil
}

// auditBody implements route.Route.AuditBody.
func auditBody(c *route.Call, body any) {
	switch b := body.(type) {
	case *api.MemberChange:
		c.Audit.Note("member", b.ID)
		c.Audit.Note("address", b.Address)
		c.Audit.Note("force", strconv.FormatBool(b.Force))
	case *api.Join:
		c.Audit.Note("member", b.ID)
		c.Audit.Note("address", b.Address)
		c.Audit.NoteTicket(route.BearerToken(c.R))
	case api.JoinToken:
		c.Audit.NoteTicket(b.Token)
	}
}
