package httpapi

import (
	"context"
	"net/http"
	"runtime"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/node/access/fairqueue"
	"github.com/hutong-project/hutong/node/access/openid"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
)

// A route is one endpoint of the API.
type route struct {
	pattern string            // as for http.ServeMux
	door    bool              // its response can say that a credential is in force; TestModel must then ask it (docs/evidence/model.md)
	auth    policy            // checked before the body is read
	handle  func(*call) error // writes the response, or returns an error that becomes a problem response
	enabled bool              // false if the node lacks what the route needs; the response is then 404
}

// The values of route.door.
const door, noDoor = true, false

// Doors returns the patterns of the routes whose responses can say that a credential is in force.
func Doors() (patterns []string) {
	for _, rt := range newHandlers(context.Background(), Config{}).routes() {
		if rt.door {
			patterns = append(patterns, rt.pattern)
		}
	}
	return patterns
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
// openapi_test.go and docs/reference/http-api.md. Classify it in audit_routes.go.
func (h *handlers) routes() []route {
	const always = true
	proposals := h.events.proposals != nil
	publicLists, compaction := h.publicLists.lists != nil, h.compaction.compactor != nil
	bundles, cluster := h.bundles.bundles != nil, h.cluster.members != nil
	sessions := h.session.sessions != nil
	links := h.snapshots.backups != nil && h.snapshots.operations != nil
	return []route{
		{"GET /v1/session", noDoor, anyone, h.session.state, sessions},
		{"POST /v1/session", noDoor, ownPages, h.session.signIn, sessions},
		{"GET /v1/session/challenge", noDoor, anyone, h.session.showChallenge, h.session.signatures != nil},
		{"POST /v1/session/renew", noDoor, ownPages, h.session.renew, sessions},
		{"POST /v1/session/end", noDoor, ownPages, h.session.signOut, sessions},
		{"GET /v1/session/oidc", noDoor, ownPages, h.session.inTurn(h.session.beginOIDC), h.session.oidc != nil},
		{"GET /v1/session/oidc/callback", noDoor, ownPages, h.session.inTurn(h.session.finishOIDC), h.session.oidc != nil},

		{"POST /v1/verify", door, anyone, h.verify.single, always},
		{"POST /v1/verify/batch", door, anyone, h.verify.batch, always},
		{"POST /v1/verify/receipt", door, anyone, h.verify.receipt, always},
		{"GET /v1/credentials/status", door, anyone, h.status.byQuery, always},
		{"POST /v1/credentials/status", door, anyone, h.status.byBody, always}, // a lookup by identifier needs a token
		{"POST /v1/credentials/uses", noDoor, authorityOrHolders, h.uses.find, h.uses.records != nil},
		{"GET /v1/subject-keys", noDoor, authorityOrOperator, h.status.subjectKeys, always},

		{"POST /v1/questions", door, askersOnly, h.questions.ask, h.questions.asker != nil},
		{"POST /v1/identity-checks", door, askersOnly, h.questions.checkIdentity, h.questions.asker != nil},
		{"POST /v1/holder-codes", noDoor, holdersOnly, h.questions.issueCode, h.questions.home != nil},
		{"GET /v1/consents", noDoor, holdersOnly, h.questions.listConsents, h.questions.home != nil},
		{"POST /v1/consents/{id}", noDoor, holdersOnly, h.questions.decideConsent, h.questions.home != nil},

		{"POST /v1/objections", noDoor, filersOnly, h.objections.file, h.objections.service != nil},
		{"GET /v1/objections", noDoor, filersOnly, h.objections.list, h.objections.service != nil},
		{"GET /v1/objections/{id}", noDoor, filersOnly, h.objections.show, h.objections.service != nil},
		{"POST /v1/objections/{id}/steps", noDoor, authorityOnly, h.objections.decide, h.objections.service != nil},

		{"POST /v1/status-batches", noDoor, authorityOnly, h.events.push, always},
		{"POST /v1/crls", noDoor, authorityOnly, h.events.importCRL, always},
		{"POST /v1/status-places", noDoor, authorityOnly, h.publicLists.assign, publicLists},
		{"GET /v1/feed/{province}", door, anyToken, h.feed.page, always},
		{"GET /v1/feed/{province}/file", door, anyToken, h.feed.file, always},
		{"GET /v1/status-lists/{number}", door, anyone, h.publicLists.list, publicLists},

		{"GET /v1/authority", noDoor, authorityOnly, h.events.profile, always},
		{"POST /v1/credentials/history", door, authorityOnly, h.status.history, always},
		{"POST /v1/status-previews", noDoor, authorityOnly, h.events.preview, always},
		{"GET /v1/status-progress/{position}", noDoor, authorityOnly, h.progress.show, h.progress.confirmations != nil},
		{"POST /v1/status-proposals", noDoor, authorityOnly, h.events.propose, proposals},
		{"GET /v1/status-proposals", noDoor, authorityOnly, h.events.listProposals, proposals},
		{"GET /v1/status-proposals/{id}", noDoor, authorityOnly, h.events.showProposal, proposals},
		{"POST /v1/status-proposals/{id}/approve", noDoor, authorityOnly, h.events.decide(state.StageApproved), proposals},
		{"POST /v1/status-proposals/{id}/reject", noDoor, authorityOnly, h.events.decide(state.StageRejected), proposals},

		// Lists and compaction statements need no token: their signatures authorize them.
		{"GET /v1/national-list", noDoor, anyone, h.lists.nationalList, always},
		{"POST /v1/national-list", noDoor, anyone, h.lists.adoptNational, always},
		{"GET /v1/trust-lists", noDoor, anyone, h.node.provinces, always},
		{"POST /v1/trust-lists", noDoor, anyone, h.lists.publish, always},
		{"GET /v1/trust-lists/{province}", noDoor, anyone, h.lists.trustList, always},
		{"GET /v1/trust-lists/{province}/history", noDoor, anyone, h.lists.history, always},
		{"GET /v1/compaction", noDoor, operatorOnly, h.compaction.plan, compaction},
		{"POST /v1/compaction", noDoor, anyone, h.compaction.compact, compaction},

		{"GET /v1/heads", noDoor, anyone, h.node.heads, always},
		{"GET /v1/federation", noDoor, anonymousOrOperator, h.node.federation, always},
		{"GET /v1/federation/evidence", noDoor, anyone, h.node.evidence, always},
		{"POST /v1/offline-pack", door, anyone, h.packs.download, h.packs.packs != nil},
		{"GET /v1/federation/export", door, operatorOnly, h.bundles.export, bundles},
		{"POST /v1/federation/import", noDoor, operatorOnly, h.bundles.importLine, bundles},

		{"GET /v1/snapshot", noDoor, operatorOnly, h.snapshots.stream, h.snapshots.backups != nil},
		{"POST /v1/snapshot-links", noDoor, operatorOnly, h.snapshots.newLink, links},
		{"GET /v1/snapshot-links/{ticket}", noDoor, anyone, h.snapshots.followLink, links}, // the ticket authorizes it
		{"GET /v1/audit/checkpoint", noDoor, operatorOnly, h.audit.checkpoint, h.audit.log != nil},
		{"GET /v1/cluster/reports", noDoor, operatorOnly, h.cluster.reports, h.cluster.operations != nil},
		{"GET /v1/cluster/members", noDoor, operatorOnly, h.cluster.list, cluster},
		{"POST /v1/cluster/join-tokens", noDoor, operatorOnly, h.cluster.newJoinToken, cluster},
		{"POST /v1/cluster/promote", noDoor, operatorOnly, h.cluster.change, cluster},
		{"POST /v1/cluster/demote", noDoor, operatorOnly, h.cluster.change, cluster},
		{"POST /v1/cluster/remove", noDoor, operatorOnly, h.cluster.change, cluster},
		{"POST /v1/cluster/move", noDoor, operatorOnly, h.cluster.change, cluster},
		{"POST /v1/cluster/transfer-leader", noDoor, operatorOnly, h.cluster.change, cluster},
		{"POST /v1/cluster/give-up", noDoor, operatorOnly, h.cluster.giveUp, cluster},
		{"GET /v1/cluster/upgrade", noDoor, operatorOnly, h.cluster.versions, cluster},
		{"POST /v1/cluster/upgrade", noDoor, operatorOnly, h.cluster.finalize, cluster},
		{"POST /v1/cluster/join", noDoor, anyone, h.cluster.join, cluster}, // the cluster checks the join token

		{"GET /v1/node", noDoor, anyone, h.node.state, always},
		{"GET /v1/openapi.json", noDoor, anyone, serveOpenAPI, always},
		{"GET /livez", noDoor, anyone, livez, always},
		{"GET /readyz", noDoor, anyone, h.node.readyz, always},
		{"GET /metrics", noDoor, anyone, mount(h.metrics), h.metrics != nil},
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
