package httpapi

import (
	"context"
	"net/http"
	"runtime"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/node/fairqueue"
	"github.com/hutong-project/hutong/node/openid"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/certs"
)

// A route is one endpoint of the API.
type route struct {
	pattern string            // as for http.ServeMux
	auth    policy            // checked before the body is read
	handle  func(*call) error // writes the response, or returns an error that becomes a problem response
	enabled bool              // false if the node lacks what the route needs; the response is then 404
}

// handlers lists the handler groups. Each group owns its dependencies and knows neither the Server nor another group.
type handlers struct {
	session     *sessionHandler
	verify      *verifyHandler
	events      *eventHandler
	status      *statusHandler
	uses        *usesHandler
	questions   *questionHandler
	objections  *objectionHandler
	progress    *progressHandler
	publicLists *publicListHandler
	lists       *listHandler
	compaction  *compactionHandler
	bundles     *bundleHandler
	packs       *packHandler
	feed        *feedHandler
	snapshots   *snapshotHandler
	cluster     *clusterHandler
	node        *nodeHandler
	audit       *auditHandler
	metrics     http.Handler
}

// routes returns the table of all routes. To add one, write a method on a handler group, add a row here, and describe the route in
// openapi_test.go and docs/http-api.md. Classify it in audit_routes.go.
func (h *handlers) routes() []route {
	const always = true
	proposals := h.events.proposals != nil
	publicLists, compaction := h.publicLists.lists != nil, h.compaction.compactor != nil
	bundles, cluster := h.bundles.bundles != nil, h.cluster.members != nil
	sessions := h.session.sessions != nil
	links := h.snapshots.backups != nil && h.snapshots.operations != nil
	return []route{
		{"GET /v1/session", anyone, h.session.state, sessions},
		{"POST /v1/session", ownPages, h.session.signIn, sessions},
		{"GET /v1/session/challenge", anyone, h.session.showChallenge, h.session.signatures != nil},
		{"POST /v1/session/renew", ownPages, h.session.renew, sessions},
		{"POST /v1/session/end", ownPages, h.session.signOut, sessions},
		{"GET /v1/session/oidc", ownPages, h.session.inTurn(h.session.beginOIDC), h.session.oidc != nil},
		{"GET /v1/session/oidc/callback", ownPages, h.session.inTurn(h.session.finishOIDC), h.session.oidc != nil},

		{"POST /v1/verify", anyone, h.verify.single, always},
		{"POST /v1/verify/batch", anyone, h.verify.batch, always},
		{"POST /v1/verify/receipt", anyone, h.verify.receipt, always},
		{"GET /v1/credentials/status", anyone, h.status.byQuery, always},
		{"POST /v1/credentials/status", anyone, h.status.byBody, always}, // a lookup by identifier needs a token
		{"POST /v1/credentials/uses", authorityOrHolders, h.uses.find, h.uses.records != nil},
		{"GET /v1/subject-keys", authorityOrOperator, h.status.subjectKeys, always},

		{"POST /v1/questions", askersOnly, h.questions.ask, h.questions.asker != nil},
		{"POST /v1/identity-checks", askersOnly, h.questions.checkIdentity, h.questions.asker != nil},
		{"POST /v1/holder-codes", holdersOnly, h.questions.issueCode, h.questions.home != nil},
		{"GET /v1/consents", holdersOnly, h.questions.listConsents, h.questions.home != nil},
		{"POST /v1/consents/{id}", holdersOnly, h.questions.decideConsent, h.questions.home != nil},

		{"POST /v1/objections", filersOnly, h.objections.file, h.objections.service != nil},
		{"GET /v1/objections", filersOnly, h.objections.list, h.objections.service != nil},
		{"GET /v1/objections/{id}", filersOnly, h.objections.show, h.objections.service != nil},
		{"POST /v1/objections/{id}/steps", authorityOnly, h.objections.decide, h.objections.service != nil},

		{"POST /v1/status-batches", authorityOnly, h.events.push, always},
		{"POST /v1/crls", authorityOnly, h.events.importCRL, always},
		{"POST /v1/status-places", authorityOnly, h.publicLists.assign, publicLists},
		{"GET /v1/feed/{province}", anyToken, h.feed.page, always},
		{"GET /v1/feed/{province}/file", anyToken, h.feed.file, always},
		{"GET /v1/status-lists/{number}", anyone, h.publicLists.list, publicLists},

		{"GET /v1/authority", authorityOnly, h.events.profile, always},
		{"POST /v1/credentials/history", authorityOnly, h.status.history, always},
		{"POST /v1/status-previews", authorityOnly, h.events.preview, always},
		{"GET /v1/status-progress/{position}", authorityOnly, h.progress.show, h.progress.confirmations != nil},
		{"POST /v1/status-proposals", authorityOnly, h.events.propose, proposals},
		{"GET /v1/status-proposals", authorityOnly, h.events.listProposals, proposals},
		{"GET /v1/status-proposals/{id}", authorityOnly, h.events.showProposal, proposals},
		{"POST /v1/status-proposals/{id}/approve", authorityOnly, h.events.decide(state.StageApproved), proposals},
		{"POST /v1/status-proposals/{id}/reject", authorityOnly, h.events.decide(state.StageRejected), proposals},

		// Lists and compaction statements need no token: their signatures authorize them.
		{"GET /v1/national-list", anyone, h.lists.nationalList, always},
		{"POST /v1/national-list", anyone, h.lists.adoptNational, always},
		{"GET /v1/trust-lists", anyone, h.node.provinces, always},
		{"POST /v1/trust-lists", anyone, h.lists.publish, always},
		{"GET /v1/trust-lists/{province}", anyone, h.lists.trustList, always},
		{"GET /v1/trust-lists/{province}/history", anyone, h.lists.history, always},
		{"GET /v1/compaction", operatorOnly, h.compaction.plan, compaction},
		{"POST /v1/compaction", anyone, h.compaction.compact, compaction},

		{"GET /v1/heads", anyone, h.node.heads, always},
		{"GET /v1/federation", anonymousOrOperator, h.node.federation, always},
		{"GET /v1/federation/evidence", anyone, h.node.evidence, always},
		{"POST /v1/offline-pack", anyone, h.packs.download, h.packs.packs != nil},
		{"GET /v1/federation/export", operatorOnly, h.bundles.export, bundles},
		{"POST /v1/federation/import", operatorOnly, h.bundles.importLine, bundles},

		{"GET /v1/snapshot", operatorOnly, h.snapshots.stream, h.snapshots.backups != nil},
		{"POST /v1/snapshot-links", operatorOnly, h.snapshots.newLink, links},
		{"GET /v1/snapshot-links/{ticket}", anyone, h.snapshots.followLink, links}, // the ticket authorizes it
		{"GET /v1/audit/checkpoint", operatorOnly, h.audit.checkpoint, h.audit.log != nil},
		{"GET /v1/cluster/reports", operatorOnly, h.cluster.reports, h.cluster.operations != nil},
		{"GET /v1/cluster/members", operatorOnly, h.cluster.list, cluster},
		{"POST /v1/cluster/join-tokens", operatorOnly, h.cluster.newJoinToken, cluster},
		{"POST /v1/cluster/promote", operatorOnly, h.cluster.change, cluster},
		{"POST /v1/cluster/demote", operatorOnly, h.cluster.change, cluster},
		{"POST /v1/cluster/remove", operatorOnly, h.cluster.change, cluster},
		{"POST /v1/cluster/move", operatorOnly, h.cluster.change, cluster},
		{"POST /v1/cluster/transfer-leader", operatorOnly, h.cluster.change, cluster},
		{"POST /v1/cluster/give-up", operatorOnly, h.cluster.giveUp, cluster},
		{"GET /v1/cluster/upgrade", operatorOnly, h.cluster.versions, cluster},
		{"POST /v1/cluster/upgrade", operatorOnly, h.cluster.finalize, cluster},
		{"POST /v1/cluster/join", anyone, h.cluster.join, cluster}, // the cluster checks the join token

		{"GET /v1/node", anyone, h.node.state, always},
		{"GET /v1/openapi.json", anyone, serveOpenAPI, always},
		{"GET /livez", anyone, livez, always},
		{"GET /readyz", anyone, h.node.readyz, always},
		{"GET /metrics", anyone, mount(h.metrics), h.metrics != nil},
	}
}

// newHandlers gives each group its dependencies. stopping is cancelled when the server begins to shut down.
func newHandlers(stopping context.Context, cfg Config) *handlers {
	now := func() trust.Time { return trust.TimeOf(cfg.Clock()) }
	src, keys := source{cfg.Reader, cfg.Consistency}, keyring{cfg.SubjectKeys}
	tokenBodies := newBodyQuota(maxTokenBodies, maxTokenBodies/4)
	listBodies := newBodyQuota(maxListBodies, maxListBodies/4)
	verifyBodies := newBodyQuota(maxVerifyBodies, maxVerifyBodies/4)
	return &handlers{
		session: &sessionHandler{
			province: cfg.Province, sessions: cfg.Sessions, oidc: cfg.OIDC, provider: fairqueue.New(openid.MaxCalls),
			signatures: cfg.Signatures, challenge: cfg.Challenge,
		},
		verify: &verifyHandler{
			source: src, gate: cfg.Gate, stopping: stopping, bodies: verifyBodies,
			signer: receiptSigner{cfg.Province, cfg.Node, cfg.HeadKeys, fairqueue.New(maxSigning)},
			base:   Verifier{SubjectKeys: cfg.SubjectKeys, Now: now, health: cfg.Health, records: cfg.Records, usage: cfg.Usage},
			files:  fairqueue.New(maxFiles), batches: newSlots(maxBatches, maxBatches/4), cores: make(chan struct{}, runtime.GOMAXPROCS(0)),
		},
		events: &eventHandler{
			province: cfg.Province, source: src, keys: keys, statusLog: cfg.StatusLog, now: now,
			publication: cfg.Publication, publishTimeout: publishTimeout, stopping: stopping,
			proposals: cfg.Proposals, headKeys: cfg.HeadKeys,
			bodies: tokenBodies, crlBodies: newBodyQuota(2*certs.MaxCRLSize, 2*certs.MaxCRLSize),
		},
		status:      &statusHandler{province: cfg.Province, source: src, keys: keys, now: now, bodies: verifyBodies},
		uses:        &usesHandler{province: cfg.Province, source: src, keys: keys, records: cfg.Records, now: now, bodies: tokenBodies},
		questions:   &questionHandler{asker: cfg.Asker, home: cfg.Home, bodies: tokenBodies},
		objections:  &objectionHandler{service: cfg.Objections, bodies: tokenBodies},
		progress:    &progressHandler{province: cfg.Province, source: src, confirmations: cfg.Confirmations},
		publicLists: &publicListHandler{lists: cfg.PublicLists, bodies: tokenBodies},
		lists:       &listHandler{source: src, lists: cfg.Lists, bodies: listBodies},
		compaction:  &compactionHandler{compactor: cfg.Compactor, bodies: listBodies},
		bundles:     &bundleHandler{province: cfg.Province, source: src, bundles: cfg.Bundles, now: now},
		packs:       newPackHandler(src, cfg.Packs),
		feed:        newFeedHandler(stopping, cfg, src, now),
		snapshots:   &snapshotHandler{backups: cfg.Backups, operations: cfg.Operations},
		cluster:     &clusterHandler{members: cfg.Members, operations: cfg.Operations, now: now},
		node: &nodeHandler{
			id: cfg.Node, province: cfg.Province, source: src, peers: cfg.Peers, health: cfg.Health, certificate: cfg.Certificate, pairs: cfg.Pairs,
			statusLists: cfg.StatusLists, tokens: cfg.Tokens, prepared: cfg.Prepared, shrinkLimit: cfg.LogShrunk, now: now,
			keyHolder: cfg.HolderWarning, tlcp: cfg.TLCP, badPair: cfg.PairWarnings,
			audit: cfg.Audit, doubts: cfg.DoubtWarnings,
		},
		metrics: cfg.Metrics,
		audit:   &auditHandler{log: cfg.Audit},
	}
}

// mount adapts a plain http.Handler to the table of routes.
func mount(h http.Handler) func(*call) error {
	return func(c *call) error {
		h.ServeHTTP(c.w, c.r)
		return nil
	}
}
