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
	StatusLog         StatusLog
	PublicationWaiter PublicationWaiter    // if nil, no batch is ever confirmed as published
	Proposals         ProposalStore        // nil disables the proposal routes
	Confirmations     ConfirmationSource   // nil disables the progress route
	Heartbeats        HeartbeatRecorder    // nil disables the issuer heartbeat route
	UsageRecorder     verify.UsageRecorder // may be nil
	Verifier          *verify.Handler      // for histories and drafts
}

// A Handler appends the status events of authorities to the log, and looks them up.
type Handler struct {
	*route.Shared
	cfg              Config
	publishTimeout   time.Duration
	crlBodyQuota     *route.BodyQuota
	tableBodyQuota   *route.BodyQuota
	crlImportMu      sync.Mutex          // held during a CRL import; concurrent imports would append events twice
	certificateHolds crlimport.HoldCache // guarded by crlImportMu
}

// New returns a Handler.
func New(s *route.Shared, cfg Config) *Handler {
	return &Handler{
		Shared:         s,
		cfg:            cfg,
		publishTimeout: publishTimeout,
		crlBodyQuota:   route.NewBodyQuota(2*certs.MaxCRLSize, 2*certs.MaxCRLSize),
		tableBodyQuota: route.NewBodyQuota(2*maxTableBytes, 2*maxTableBytes),
	}
}

const fileMediaTypes = "application/ofd application/pdf application/octet-stream"

// Routes returns the routes of h.
func (h *Handler) Routes() []route.Route {
	return route.WithAuditBody(auditBody, []route.Route{
		{
			Pattern:            "GET /v1/credentials/status",
			Policy:             route.Anyone,
			Audit:              route.AuditLookup,
			Class:              route.StatusEndpoint,
			Handle:             h.handleGetStatus,
			SummaryZH:          "查询证照状态",
			SummaryEN:          "Look up a credential's status",
			AllowedQueryParams: "province handle authority consistency index",
			Response:           api.CredentialStatus{},
		},
		{ // a lookup by identifier needs a token
			Pattern:       "POST /v1/credentials/status",
			Policy:        route.Anyone,
			Audit:         route.AuditLookup,
			Class:         route.StatusEndpoint,
			Handle:        h.handlePostStatus,
			SummaryZH:     "查询证照状态（可用证照标识）",
			SummaryEN:     "Look up a credential's status (also accepts an identifier)",
			RequiredToken: "authority or operator, by identifier",
			Request:       api.StatusRequest{},
			Response:      api.CredentialStatus{},
		},
		{
			Pattern:       "GET /v1/subject-keys",
			Policy:        route.AuthorityOnly,
			Audit:         route.AuditChange,
			Class:         route.OtherEndpoint,
			Handle:        h.handleSubjectKeys,
			SummaryZH:     "读取索引密钥",
			SummaryEN:     "Read the province's subject keys",
			RequiredToken: "authority, of a program",
			Response:      api.SubjectKeys{},
		},
		{
			Pattern:            "POST /v1/status-batches",
			Policy:             route.AuthorityOnly,
			Audit:              route.AuditChange,
			Class:              route.OtherEndpoint,
			Handle:             h.handlePushBatch,
			SummaryZH:          "提交状态变更",
			SummaryEN:          "Push status changes",
			RequiredToken:      "authority",
			AllowedQueryParams: "wait",
			OptionalHeader:     "Idempotency-Key",
			Request:            api.Events{},
			RequestMediaTypes:  api.BatchMediaType,
			Response:           api.Receipt{},
		},
		{
			Pattern:           "POST /v1/crls",
			Policy:            route.AuthorityOnly,
			Audit:             route.AuditChange,
			Class:             route.OtherEndpoint,
			Handle:            h.handleImportCRL,
			SummaryZH:         "导入证书吊销列表",
			SummaryEN:         "Import a CRL from the authority's CA",
			RequiredToken:     "authority",
			RequestMediaTypes: "application/pkix-crl",
			Response:          api.CRLImport{},
		},
		{
			Pattern:       "GET /v1/authority",
			Policy:        route.AuthorityOnly,
			Audit:         route.AuditLookup,
			Class:         route.OtherEndpoint,
			Handle:        h.handleAuthorityProfile,
			SummaryZH:     "本机关的签名与复核方式",
			SummaryEN:     "How the calling authority changes statuses",
			RequiredToken: "authority",
			Response:      api.AuthorityProfile{},
		},
		{
			Pattern:       "POST /v1/authority/ranges",
			Policy:        route.AuthorityOnly,
			Audit:         route.AuditLookup,
			Class:         route.StatusEndpoint,
			Handle:        h.handleLookupRanges,
			SummaryZH:     "批量查询本机关文件的状态",
			SummaryEN:     "Look up the calling authority's statements about many files",
			RequiredToken: "authority",
			Request:       api.RangesRequest{},
			Response:      []api.RangeStatus{},
		},
		{
			Pattern:       "POST /v1/authority/licences",
			Policy:        route.AuthorityOnly,
			Audit:         route.AuditLookup,
			Class:         route.OtherEndpoint,
			Handle:        h.handleLookupLicences,
			SummaryZH:     "批量查询本机关证照的状态事件",
			SummaryEN:     "Look up the calling authority's events about many licences",
			RequiredToken: "authority",
			Request:       api.LicencesRequest{},
			Response:      []api.LicenceHistory{},
		},
		{
			Pattern:       "POST /v1/signer-reports",
			Policy:        route.OperatorOnly,
			Audit:         route.AuditLookup,
			Class:         route.OtherEndpoint,
			Handle:        h.handleSignerReports,
			SummaryZH:     "查询已挂失的印章和已吊销的证书",
			SummaryEN:     "Look up reports of lost seals and revoked certificates",
			RequiredToken: "operator",
			Request:       api.SignerReportsRequest{},
			Response:      api.SignerReports{},
		},
		{
			// This is not AuditChange, because a heartbeat changes no status, and two durable audit
			// entries per heartbeat would drown out all others.
			Pattern:           "POST /v1/issuer-heartbeats",
			Policy:            route.AuthorityOnly,
			Audit:             route.AuditLookup,
			Class:             route.OtherEndpoint,
			Handle:            h.handleHeartbeat,
			Disabled:          h.cfg.Heartbeats == nil,
			SummaryZH:         "发送签发机关心跳",
			SummaryEN:         "Send an issuer heartbeat",
			RequiredToken:     "authority",
			Request:           api.IssuerHeartbeat{},
			RequestMediaTypes: api.EnvelopeMediaType,
			Response:          api.AuthorityProfile{},
		},
		{
			Pattern:            "POST /v1/credentials/history",
			Policy:             route.AuthorityOnly,
			Audit:              route.AuditLookup,
			Class:              route.StatusEndpoint,
			Handle:             h.handleHistory,
			SummaryZH:          "查询证照的全部状态记录",
			SummaryEN:          "List all events about a credential",
			RequiredToken:      "authority",
			AllowedQueryParams: "as",
			Request:            api.HistoryRequest{},
			RequestMediaTypes:  fileMediaTypes,
			Response:           api.History{},
		},
		{
			Pattern:            "POST /v1/status-drafts",
			Policy:             route.AuthorityOnly,
			Audit:              route.AuditLookup,
			Class:              route.OtherEndpoint,
			Handle:             h.handleDraft,
			SummaryZH:          "为一份文件起草状态事件",
			SummaryEN:          "Draft the events needed to change a file's status",
			RequiredToken:      "authority",
			AllowedQueryParams: "status kind expires many unlisted corrects revision as",
			Request:            api.FileSummary{},
			RequestMediaTypes:  fileMediaTypes,
			Response:           api.StatusDraft{},
		},
		{
			Pattern:            "GET /v1/status-drafts/expiry",
			Policy:             route.AuthorityOnly,
			Audit:              route.AuditLookup,
			Class:              route.OtherEndpoint,
			Handle:             handleParseExpiry,
			SummaryZH:          "解析输入的有效期",
			SummaryEN:          "Parse an expiry date as a draft would",
			RequiredToken:      "authority",
			AllowedQueryParams: "date",
			Response:           api.ExpiryDate{},
		},
		{
			Pattern:           "POST /v1/status-tables",
			Policy:            route.AuthorityOnly,
			Audit:             route.AuditLookup,
			Class:             route.OtherEndpoint,
			Handle:            h.handleReadTable,
			SummaryZH:         "解析状态表",
			SummaryEN:         "Convert a table of statuses to events without appending them",
			RequiredToken:     "authority",
			RequestMediaTypes: "text/csv application/octet-stream",
			Response:          Table{},
		},
		{
			Pattern:       "POST /v1/status-previews",
			Policy:        route.AuthorityOnly,
			Audit:         route.AuditLookup,
			Class:         route.OtherEndpoint,
			Handle:        h.handlePreview,
			SummaryZH:     "预览状态变更",
			SummaryEN:     "Check events without appending them",
			RequiredToken: "authority",
			Request:       api.Events{},
			Response:      []api.EventPreview{},
		},
		{
			Pattern:       "GET /v1/status-progress/{position}",
			Policy:        route.AuthorityOnly,
			Audit:         route.AuditLookup,
			Class:         route.OtherEndpoint,
			Handle:        h.handleProgress,
			Disabled:      h.cfg.Confirmations == nil,
			SummaryZH:     "各省生效情况",
			SummaryEN:     "Which provinces have confirmed a log position",
			RequiredToken: "authority",
			Response:      Progress{},
		},
		{
			Pattern:        "POST /v1/status-proposals",
			Policy:         route.AuthorityOnly,
			Audit:          route.AuditChange,
			Class:          route.OtherEndpoint,
			Handle:         h.handlePropose,
			Disabled:       h.cfg.Proposals == nil,
			SummaryZH:      "提请复核",
			SummaryEN:      "Propose changes to a second officer",
			RequiredToken:  "authority",
			OptionalHeader: "Idempotency-Key",
			Request:        api.Events{},
			Response:       api.Proposal{},
		},
		{
			Pattern:            "GET /v1/status-proposals",
			Policy:             route.AuthorityOnly,
			Audit:              route.AuditLookup,
			Class:              route.OtherEndpoint,
			Handle:             h.handleListProposals,
			Disabled:           h.cfg.Proposals == nil,
			SummaryZH:          "复核事项列表",
			SummaryEN:          "List the authority's proposals, newest first",
			AllowedQueryParams: "subjects",
			RequiredToken:      "authority",
			Response:           []api.Proposal{},
		},
		{
			Pattern:       "GET /v1/status-proposals/{id}",
			Policy:        route.AuthorityOnly,
			Audit:         route.AuditLookup,
			Class:         route.OtherEndpoint,
			Handle:        h.handleGetProposal,
			Disabled:      h.cfg.Proposals == nil,
			SummaryZH:     "读取复核事项",
			SummaryEN:     "Read a proposal",
			RequiredToken: "authority",
			Response:      api.Proposal{},
		},
		{
			Pattern:       "POST /v1/status-proposals/{id}/approve",
			Policy:        route.AuthorityOnly,
			Audit:         route.AuditChange,
			Class:         route.OtherEndpoint,
			Handle:        h.newDecisionHandler(state.ProposalApproved),
			Disabled:      h.cfg.Proposals == nil,
			SummaryZH:     "复核同意并发布",
			SummaryEN:     "Approve a proposal and append its events",
			RequiredToken: "authority",
			Response:      api.Proposal{},
		},
		{
			Pattern:       "POST /v1/status-proposals/{id}/reject",
			Policy:        route.AuthorityOnly,
			Audit:         route.AuditChange,
			Class:         route.OtherEndpoint,
			Handle:        h.newDecisionHandler(state.ProposalRejected),
			Disabled:      h.cfg.Proposals == nil,
			SummaryZH:     "退回或撤回",
			SummaryEN:     "Reject or withdraw a proposal",
			RequiredToken: "authority",
			Response:      api.Proposal{},
		},
	})
}

// auditBody implements route.Route.AuditBody.
func auditBody(c *route.Call, body any) {
	switch b := body.(type) {
	case *api.StatusRequest:
		c.Audit.NoteCredential(b.Identifier, b.Handle, trust.Subject{})
	case *api.HistoryRequest:
		c.Audit.NoteEventCredential(api.Event{Identifier: b.Identifier, Handle: b.Handle, Subject: b.Subject})
	case *api.Events:
		for _, e := range b.Events {
			c.Audit.NoteEventCredential(e)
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
