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
	Members    Members      // nil disables the cluster routes
	Backups    Backups      // nil disables the snapshot route
	Operations Operations   // nil disables reports and backup links
	Metrics    http.Handler // nil disables the metrics route

	// The sources of the node's state and readiness.
	Mirror      Mirror // nil for a node
	Peers       Peers
	Health      Health
	Certificate Certificate
	TLCP        *tlcp.Config // of the API

	Mirrors  func() []api.AdmittedMirror
	Settings func() api.SettingsState

	DoubtWarnings    func() []string // about statuses in doubt
	TLCPWarnings     func() []string // about the pair in tlcp-federation.pem
	KeyServerWarning func() string   // returns KeyServerWarning, DoubleSignWarning or ""
	// RecoveryWarning is called while the cluster recovers, and may return "".
	RecoveryWarning func(*registry.View) string

	Deadlines func() []expiry.Deadline // every deadline that the node or mirror depends on; required
	Records   UsageRecords             // nil if usage records are disabled
}

// A Handler reports on the node and changes its cluster. The zero value is ready for Feature.
type Handler struct {
	*route.Shared
	cfg      Config
	keyIDs   []trust.Digest
	backupMu sync.Mutex // allows one backup at a time

	leaderClaims atomic.Pointer[peerClaims]
	isRunning    atomic.Bool // Shared and cfg are set
}

// New returns a Handler.
func New(s *route.Shared, cfg Config) *Handler { return &Handler{Shared: s, cfg: cfg} }

// Routes returns the routes of h.
func (h *Handler) Routes() []route.Route {
	noCluster := h.cfg.Members == nil
	noLinks := h.cfg.Backups == nil || h.cfg.Operations == nil
	return route.WithNote(noteBody, []route.Route{
		{
			Pattern: "GET /v1/trust-lists",
			Policy:  route.Anyone,
			Audit:   route.AuditLookup,
			Class:   route.OtherEndpoint,
			Handle:  h.handleTrustLists,
			ZH:      "各省信任清单的状态",
			EN:      "State of each province's trust list",
			Out:     []api.ProvinceState{},
		},
		{
			Pattern: "GET /v1/heads",
			Policy:  route.Anyone,
			Audit:   route.AuditLookup,
			Class:   route.OtherEndpoint,
			Handle:  h.handleHeads,
			ZH:      "各省最新声明",
			EN:      "Each province's newest head",
			Out:     []api.HeadState{},
		},
		{
			Pattern: "GET /v1/federation",
			Policy:  route.AnonymousOrOperator,
			Audit:   route.AuditLookup,
			Class:   route.OtherEndpoint,
			Handle:  h.handleFederation,
			ZH:      "与各省的互通情况",
			EN:      "State of the exchange with each province",
			Out:     api.FederationState{},
		},
		{
			Pattern: "GET /v1/federation/evidence",
			Policy:  route.Anyone,
			Audit:   route.AuditLookup,
			Class:   route.OtherEndpoint,
			Handle:  h.handleEvidence,
			ZH:      "自相矛盾的证据",
			EN:      "Proofs of equivocation",
			Answer:  "application/json",
		},
		{
			Pattern: "GET /v1/snapshot",
			Policy:  route.OperatorOnly,
			Audit:   route.AuditChange,
			Class:   route.OtherEndpoint,
			Handle:  h.handleSnapshot,
			Off:     h.cfg.Backups == nil,
			ZH:      "备份",
			EN:      "Take a backup",
			Token:   "operator",
			Answer:  "application/vnd.hutong.backup",
		},
		{
			Pattern: "POST /v1/snapshot-links",
			Policy:  route.OperatorOnly,
			Audit:   route.AuditChange,
			Class:   route.OtherEndpoint,
			Handle:  h.handleCreateBackupLink,
			Off:     noLinks,
			ZH:      "生成一次性备份链接",
			EN:      "Create a single-use backup link",
			Token:   "operator",
			Out:     BackupLink{},
		},
		{ // the ticket authorizes the request
			Pattern: "GET /v1/snapshot-links/{ticket}",
			Policy:  route.Anyone,
			Audit:   route.AuditChange,
			Class:   route.OtherEndpoint,
			Handle:  h.handleFollowBackupLink,
			Off:     noLinks,
			ZH:      "凭链接下载备份",
			EN:      "Take a backup through a link",
			Answer:  "application/vnd.hutong.backup",
		},
		{
			Pattern: "GET /v1/audit/checkpoint",
			Policy:  route.OperatorOnly,
			Audit:   route.AuditLookup,
			Class:   route.OtherEndpoint,
			Handle:  h.handleAuditCheckpoint,
			Off:     h.Audit == nil,
			ZH:      "审计日志的最新检查点",
			EN:      "The latest segment signature of the audit log",
			Token:   "operator",
			Answer:  "application/json",
		},
		{
			Pattern: "GET /v1/cluster/reports",
			Policy:  route.OperatorOnly,
			Audit:   route.AuditLookup,
			Class:   route.OtherEndpoint,
			Handle:  h.handleReports,
			Off:     h.cfg.Operations == nil,
			ZH:      "各节点运行情况",
			EN:      "Disk, deadlines, backups and use of each node",
			Token:   "operator",
			Out:     Reports{},
		},
		{
			Pattern: "GET /v1/cluster/members",
			Policy:  route.OperatorOnly,
			Audit:   route.AuditLookup,
			Class:   route.OtherEndpoint,
			Handle:  h.handleListMembers,
			Off:     noCluster,
			ZH:      "集群成员",
			EN:      "The nodes of the cluster",
			Token:   "operator",
			Out:     api.Cluster{},
		},
		{
			Pattern: "POST /v1/cluster/join-tokens",
			Policy:  route.OperatorOnly,
			Audit:   route.AuditChange,
			Class:   route.OtherEndpoint,
			Handle:  h.handleCreateJoinToken,
			Off:     noCluster,
			ZH:      "签发入群令牌",
			EN:      "Create a join token",
			Token:   "operator",
			In:      api.TokenRequest{},
			Out:     api.JoinToken{},
		},
		{
			Pattern: "POST /v1/cluster/promote",
			Policy:  route.OperatorOnly,
			Audit:   route.AuditChange,
			Class:   route.OtherEndpoint,
			Handle:  h.handleChangeMember,
			Off:     noCluster,
			ZH:      "授予成员投票权",
			EN:      "Make a member a voter",
			Token:   "operator",
			In:      api.MemberChange{},
			Out:     api.Done{},
		},
		{
			Pattern: "POST /v1/cluster/demote",
			Policy:  route.OperatorOnly,
			Audit:   route.AuditChange,
			Class:   route.OtherEndpoint,
			Handle:  h.handleChangeMember,
			Off:     noCluster,
			ZH:      "取消成员投票权",
			EN:      "Make a member a non-voter",
			Token:   "operator",
			In:      api.MemberChange{},
			Out:     api.Done{},
		},
		{
			Pattern: "POST /v1/cluster/remove",
			Policy:  route.OperatorOnly,
			Audit:   route.AuditChange,
			Class:   route.OtherEndpoint,
			Handle:  h.handleChangeMember,
			Off:     noCluster,
			ZH:      "移除成员",
			EN:      "Remove a member",
			Token:   "operator",
			In:      api.MemberChange{},
			Out:     api.Done{},
		},
		{
			Pattern: "POST /v1/cluster/move",
			Policy:  route.OperatorOnly,
			Audit:   route.AuditChange,
			Class:   route.OtherEndpoint,
			Handle:  h.handleChangeMember,
			Off:     noCluster,
			ZH:      "变更成员地址",
			EN:      "Change a member's address",
			Token:   "operator",
			In:      api.MemberChange{},
			Out:     api.Done{},
		},
		{
			Pattern: "POST /v1/cluster/transfer-leader",
			Policy:  route.OperatorOnly,
			Audit:   route.AuditChange,
			Class:   route.OtherEndpoint,
			Handle:  h.handleChangeMember,
			Off:     noCluster,
			ZH:      "移交领导权",
			EN:      "Transfer leadership",
			Token:   "operator",
			In:      api.MemberChange{},
			Out:     api.Done{},
		},
		{
			Pattern: "POST /v1/cluster/give-up",
			Policy:  route.OperatorOnly,
			Audit:   route.AuditChange,
			Class:   route.OtherEndpoint,
			Handle:  h.handleGiveUp,
			Off:     noCluster,
			ZH:      "恢复时不再等待某省",
			EN:      "Finish a recovery without a province",
			Token:   "operator",
			In:      api.GiveUp{},
			Out:     api.Done{},
		},
		{
			Pattern: "GET /v1/cluster/loss",
			Policy:  route.OperatorOnly,
			Audit:   route.AuditLookup,
			Class:   route.OtherEndpoint,
			Handle:  h.handleLossReport,
			Off:     noCluster,
			ZH:      "最近一次恢复的报告",
			EN:      "The report of the latest recovery",
			Token:   "operator",
			Out:     registry.Loss{},
		},
		{
			Pattern: "POST /v1/cluster/loss",
			Policy:  route.OperatorOnly,
			Audit:   route.AuditChange,
			Class:   route.OtherEndpoint,
			Handle:  h.handleAcknowledgeLoss,
			Off:     noCluster,
			ZH:      "确认已阅恢复报告",
			EN:      "Acknowledge the report of a recovery",
			Token:   "operator",
			In:      api.LossAcknowledgement{},
			Out:     registry.Loss{},
		},
		{
			Pattern: "GET /v1/cluster/upgrade",
			Policy:  route.OperatorOnly,
			Audit:   route.AuditLookup,
			Class:   route.OtherEndpoint,
			Handle:  h.handleVersions,
			Off:     noCluster,
			ZH:      "升级进度",
			EN:      "The progress of an upgrade",
			Token:   "operator",
			Out:     api.Versions{},
		},
		{
			Pattern: "POST /v1/cluster/upgrade",
			Policy:  route.OperatorOnly,
			Audit:   route.AuditChange,
			Class:   route.OtherEndpoint,
			Handle:  h.handleFinalizeUpgrade,
			Off:     noCluster,
			ZH:      "确认升级",
			EN:      "Finalize an upgrade",
			Token:   "operator",
			Out:     api.Versions{},
		},
		{ // the cluster checks the join token
			Pattern: "POST /v1/cluster/join",
			Policy:  route.Anyone,
			Audit:   route.AuditChange,
			Class:   route.OtherEndpoint,
			Handle:  h.handleJoin,
			Off:     noCluster,
			ZH:      "加入集群",
			EN:      "Join the cluster",
			Token:   "join token",
			In:      api.Join{},
			Out:     api.Cluster{},
		},
		{
			Pattern: "GET /v1/node",
			Policy:  route.Anyone,
			Audit:   route.AuditNone,
			Class:   route.OtherEndpoint,
			Handle:  h.handleNodeState,
			ZH:      "节点状态",
			EN:      "State of this node",
			Out:     api.NodeState{},
		},
		{
			Pattern: "GET /livez",
			Policy:  route.Anyone,
			Audit:   route.AuditNone,
			Class:   route.OtherEndpoint,
			Handle:  handleLivez,
			ZH:      "进程存活",
			EN:      "Liveness of the process",
			Answer:  "text/plain",
		},
		{
			Pattern:  "GET /readyz",
			Policy:   route.Anyone,
			Audit:    route.AuditNone,
			Class:    route.OtherEndpoint,
			Handle:   h.handleReadyz,
			ZH:       "是否可依赖本节点的结论",
			EN:       "Whether this node's verdicts can be relied on",
			URLQuery: "verbose",
			Answer:   "text/plain",
		},
		{
			Pattern: "GET /metrics",
			Policy:  route.Anyone,
			Audit:   route.AuditNone,
			Class:   route.OtherEndpoint,
			Handle:  h.handleMetrics,
			Off:     h.cfg.Metrics == nil,
			ZH:      "指标",
			EN:      "Prometheus metrics",
			Answer:  "text/plain",
		},
	})
}

func (h *Handler) handleMetrics(c *route.Call) error {
	h.cfg.Metrics.ServeHTTP(c.W, c.R)
	return nil
}

// noteBody implements route.Route.Note.
func noteBody(c *route.Call, body any) {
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
