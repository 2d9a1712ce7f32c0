// Package issuing serves the routes of issuing authorities, the agencies that issue credentials and
// later suspend or revoke them.
//
// An authority records such changes as events in its province's status log (docs/spec.md):
// directly, as a proposal that a second officer must approve, or by delivering a CRL. It sends
// issuer heartbeats, which state that it has no unreported changes. It can also look up the status
// and the history of a credential, and follow how far a change has spread to the other provinces.
//
// The checks in this package exist only to give early, clear errors. They may run on a follower
// with older state, so the Raft leader decides what the log accepts; see package consensus.
package issuing

import (
	"fmt"
	"sync"
	"time"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/issuing/crlimport"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/node/verify"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
)

// Config holds the dependencies of a Handler.
type Config struct {
	StatusLog     StatusLog
	Publication   PublicationWaiter  // if nil, no batch is ever confirmed as published
	Proposals     ProposalStore      // nil disables the proposal routes
	Confirmations ConfirmationSource // nil disables the progress route
	Heartbeats    HeartbeatRecorder  // nil disables the issuer heartbeat route
	Records       verify.Records     // may be nil
	Verifier      *verify.Handler    // for histories and drafts
}

// A Handler appends the status events of authorities to the log, and looks them up.
type Handler struct {
	*route.Shared
	cfg            Config
	publishTimeout time.Duration
	crlBodyQuota   *route.BodyQuota
	importMu       sync.Mutex          // held during a CRL import; concurrent imports would append events twice
	holds          crlimport.HoldCache // guarded by importMu
}

// New returns a Handler.
func New(s *route.Shared, cfg Config) *Handler {
	return &Handler{
		Shared:         s,
		cfg:            cfg,
		publishTimeout: publishTimeout,
		crlBodyQuota:   route.NewBodyQuota(2*certs.MaxCRLSize, 2*certs.MaxCRLSize),
	}
}

const fileMediaTypes = "application/ofd application/pdf application/octet-stream"

// Routes returns the routes of h.
func (h *Handler) Routes() []route.Route {
	return route.WithNote(auditBody, []route.Route{
		{
			Pattern:  "GET /v1/credentials/status",
			Policy:   route.Anyone,
			Audit:    route.AuditLookup,
			Class:    route.StatusEndpoint,
			Handle:   h.handleStatusByQuery,
			ZH:       "查询证照状态",
			EN:       "Look up a credential's status",
			URLQuery: "province handle consistency index",
			Out:      api.CredentialStatus{},
		},
		{ // a lookup by identifier needs a token
			Pattern: "POST /v1/credentials/status",
			Policy:  route.Anyone,
			Audit:   route.AuditLookup,
			Class:   route.StatusEndpoint,
			Handle:  h.handleStatusByBody,
			ZH:      "查询证照状态（可用证照标识）",
			EN:      "Look up a credential's status, by identifier too",
			Token:   "authority or operator, by identifier",
			In:      api.StatusRequest{},
			Out:     api.CredentialStatus{},
		},
		{
			Pattern: "GET /v1/subject-keys",
			Policy:  route.AuthorityOnly,
			Audit:   route.AuditChange,
			Class:   route.OtherEndpoint,
			Handle:  h.handleSubjectKeys,
			ZH:      "读取主体密钥",
			EN:      "Read the province's subject keys",
			Token:   "authority",
			Out:     api.SubjectKeys{},
		},
		{
			Pattern:  "POST /v1/status-batches",
			Policy:   route.AuthorityOnly,
			Audit:    route.AuditChange,
			Class:    route.OtherEndpoint,
			Handle:   h.handlePush,
			ZH:       "提交状态变更",
			EN:       "Push changes of status",
			Token:    "authority",
			URLQuery: "wait",
			Header:   "Idempotency-Key",
			In:       api.Events{},
			Media:    api.BatchMediaType,
			Out:      api.Receipt{},
		},
		{
			Pattern: "POST /v1/crls",
			Policy:  route.AuthorityOnly,
			Audit:   route.AuditChange,
			Class:   route.OtherEndpoint,
			Handle:  h.handleImportCRL,
			ZH:      "导入证书吊销列表",
			EN:      "Import a CRL of the authority's CA",
			Token:   "authority",
			Media:   "application/pkix-crl",
			Out:     api.CRLImport{},
		},
		{
			Pattern: "GET /v1/authority",
			Policy:  route.AuthorityOnly,
			Audit:   route.AuditLookup,
			Class:   route.OtherEndpoint,
			Handle:  h.handleProfile,
			ZH:      "本机关的签名与复核方式",
			EN:      "How the calling authority changes statuses",
			Token:   "authority",
			Out:     api.AuthorityProfile{},
		},
		{
			Pattern: "POST /v1/authority/ranges",
			Policy:  route.AuthorityOnly,
			Audit:   route.AuditLookup,
			Class:   route.StatusEndpoint,
			Handle:  h.handleLookupRanges,
			ZH:      "批量查询本机关文件的状态",
			EN:      "Look up the calling authority's statements about many files",
			Token:   "authority",
			In:      api.RangesRequest{},
			Out:     []api.RangeStatus{},
		},
		{ // This is not AuditChange, because a heartbeat changes no status, and two durable audit entries per heartbeat would drown out all others.
			Pattern: "POST /v1/issuer-heartbeats",
			Policy:  route.AuthorityOnly,
			Audit:   route.AuditLookup,
			Class:   route.OtherEndpoint,
			Handle:  h.handleHeartbeat,
			Off:     h.cfg.Heartbeats == nil,
			ZH:      "发送签发机关心跳",
			EN:      "Send an issuer heartbeat",
			Token:   "authority",
			In:      api.IssuerHeartbeat{},
			Media:   api.EnvelopeMediaType,
			Out:     api.AuthorityProfile{},
		},
		{
			Pattern:  "POST /v1/credentials/history",
			Policy:   route.AuthorityOnly,
			Audit:    route.AuditLookup,
			Class:    route.StatusEndpoint,
			Handle:   h.handleHistory,
			ZH:       "查询证照的全部状态记录",
			EN:       "List all events about a credential",
			Token:    "authority",
			URLQuery: "as",
			In:       api.HistoryRequest{},
			Media:    fileMediaTypes,
			Out:      api.History{},
		},
		{
			Pattern:  "POST /v1/status-drafts",
			Policy:   route.AuthorityOnly,
			Audit:    route.AuditLookup,
			Class:    route.OtherEndpoint,
			Handle:   h.handleDraft,
			ZH:       "为一份文件起草状态事件",
			EN:       "Draft the events that a change of a file needs",
			Token:    "authority",
			URLQuery: "status kind expires many unlisted corrects revision as",
			In:       api.FileSummary{},
			Media:    fileMediaTypes,
			Out:      api.StatusDraft{},
		},
		{
			Pattern:  "GET /v1/status-drafts/expiry",
			Policy:   route.AuthorityOnly,
			Audit:    route.AuditLookup,
			Class:    route.OtherEndpoint,
			Handle:   handleParseExpiry,
			ZH:       "识别输入的有效期",
			EN:       "Parse an expiry date as a draft would",
			Token:    "authority",
			URLQuery: "date",
			Out:      api.ExpiryDate{},
		},
		{
			Pattern: "POST /v1/status-previews",
			Policy:  route.AuthorityOnly,
			Audit:   route.AuditLookup,
			Class:   route.OtherEndpoint,
			Handle:  h.handlePreview,
			ZH:      "预览状态变更",
			EN:      "Check events without appending them",
			Token:   "authority",
			In:      api.Events{},
			Out:     []api.EventPreview{},
		},
		{
			Pattern: "GET /v1/status-progress/{position}",
			Policy:  route.AuthorityOnly,
			Audit:   route.AuditLookup,
			Class:   route.OtherEndpoint,
			Handle:  h.handleProgress,
			Off:     h.cfg.Confirmations == nil,
			ZH:      "各省生效情况",
			EN:      "Which provinces have confirmed a log position",
			Token:   "authority",
			Out:     Progress{},
		},
		{
			Pattern: "POST /v1/status-proposals",
			Policy:  route.AuthorityOnly,
			Audit:   route.AuditChange,
			Class:   route.OtherEndpoint,
			Handle:  h.handlePropose,
			Off:     h.cfg.Proposals == nil,
			ZH:      "提请复核",
			EN:      "Propose changes to a second officer",
			Token:   "authority",
			Header:  "Idempotency-Key",
			In:      api.Events{},
			Out:     api.Proposal{},
		},
		{
			Pattern: "GET /v1/status-proposals",
			Policy:  route.AuthorityOnly,
			Audit:   route.AuditLookup,
			Class:   route.OtherEndpoint,
			Handle:  h.handleListProposals,
			Off:     h.cfg.Proposals == nil,
			ZH:      "复核事项列表",
			EN:      "List the authority's proposals, the newest first",
			Token:   "authority",
			Out:     []api.Proposal{},
		},
		{
			Pattern: "GET /v1/status-proposals/{id}",
			Policy:  route.AuthorityOnly,
			Audit:   route.AuditLookup,
			Class:   route.OtherEndpoint,
			Handle:  h.handleGetProposal,
			Off:     h.cfg.Proposals == nil,
			ZH:      "读取复核事项",
			EN:      "Read a proposal",
			Token:   "authority",
			Out:     api.Proposal{},
		},
		{
			Pattern: "POST /v1/status-proposals/{id}/approve",
			Policy:  route.AuthorityOnly,
			Audit:   route.AuditChange,
			Class:   route.OtherEndpoint,
			Handle:  h.newDecisionHandler(state.ProposalApproved),
			Off:     h.cfg.Proposals == nil,
			ZH:      "复核同意并声明",
			EN:      "Approve a proposal and append its events",
			Token:   "authority",
			Out:     api.Proposal{},
		},
		{
			Pattern: "POST /v1/status-proposals/{id}/reject",
			Policy:  route.AuthorityOnly,
			Audit:   route.AuditChange,
			Class:   route.OtherEndpoint,
			Handle:  h.newDecisionHandler(state.ProposalRejected),
			Off:     h.cfg.Proposals == nil,
			ZH:      "退回或撤回",
			EN:      "Reject or withdraw a proposal",
			Token:   "authority",
			Out:     api.Proposal{},
		},
	})
}

// auditBody implements route.Route.Note.
func auditBody(c *route.Call, body any) {
	switch b := body.(type) {
	case *api.StatusRequest:
		c.Audit.NoteCredential(b.Identifier, b.Handle, trust.Subject{})
	case *api.HistoryRequest:
		c.Audit.NoteNamed(api.Event{Identifier: b.Identifier, Handle: b.Handle, Subject: b.Subject})
	case *api.Events:
		for _, e := range b.Events {
			c.Audit.NoteNamed(e)
		}
	case api.History:
		c.Audit.NoteSubjects(b.Subject)
	case api.CRLImport:
		c.Audit.Note("document", b.Content.String())
		for _, r := range b.Receipts {
			auditBody(c, r)
		}
	case api.Receipt:
		c.Audit.Note("batch", fmt.Sprintf("%d %s", b.Position, b.Digest))
	case api.Proposal:
		c.Audit.Note("proposal", b.ID.String()+" "+b.Stage)
		for _, e := range b.Events {
			c.Audit.NoteSubjects(*e.Subject)
		}
	}
}
