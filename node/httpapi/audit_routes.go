package httpapi

// An auditClass says how the audit log records the requests of a route. Refusals for lack of rights are recorded in every class.
type auditClass int

const (
	auditChange   auditClass = iota // durable before the handler runs and again before the response; otherwise refused
	auditSignIn                     // durable before the response, but served even if the log fails
	auditLookup                     // queued; never waits or fails
	auditVerdicts                   // like auditLookup, with one entry for each verdict
	auditNone                       // probes and static content
)

// auditClasses classifies each route. A test fails if one is missing. Downloads of keys or of the whole state count as changes.
var auditClasses = map[string]auditClass{
	"GET /v1/subject-keys":                   auditChange,
	"POST /v1/holder-codes":                  auditChange,
	"POST /v1/consents/{id}":                 auditChange,
	"POST /v1/objections":                    auditChange,
	"POST /v1/objections/{id}/steps":         auditChange,
	"POST /v1/status-batches":                auditChange,
	"POST /v1/crls":                          auditChange,
	"POST /v1/status-places":                 auditChange,
	"POST /v1/status-proposals":              auditChange,
	"POST /v1/status-proposals/{id}/approve": auditChange,
	"POST /v1/status-proposals/{id}/reject":  auditChange,
	"POST /v1/national-list":                 auditChange,
	"POST /v1/trust-lists":                   auditChange,
	"POST /v1/compaction":                    auditChange,
	"GET /v1/federation/export":              auditChange,
	"POST /v1/federation/import":             auditChange,
	"GET /v1/snapshot":                       auditChange,
	"POST /v1/snapshot-links":                auditChange,
	"GET /v1/snapshot-links/{ticket}":        auditChange,
	"POST /v1/cluster/join-tokens":           auditChange,
	"POST /v1/cluster/promote":               auditChange,
	"POST /v1/cluster/demote":                auditChange,
	"POST /v1/cluster/remove":                auditChange,
	"POST /v1/cluster/move":                  auditChange,
	"POST /v1/cluster/transfer-leader":       auditChange,
	"POST /v1/cluster/give-up":               auditChange,
	"POST /v1/cluster/upgrade":               auditChange,
	"POST /v1/cluster/join":                  auditChange,

	"POST /v1/session":              auditSignIn,
	"POST /v1/session/renew":        auditSignIn,
	"POST /v1/session/end":          auditSignIn,
	"GET /v1/session/oidc/callback": auditSignIn,

	"GET /v1/credentials/status":             auditLookup,
	"POST /v1/credentials/status":            auditLookup,
	"POST /v1/credentials/uses":              auditLookup,
	"POST /v1/questions":                     auditLookup, // a request for consent is a change
	"POST /v1/identity-checks":               auditLookup,
	"GET /v1/consents":                       auditLookup,
	"GET /v1/objections":                     auditLookup,
	"GET /v1/objections/{id}":                auditLookup,
	"GET /v1/feed/{province}":                auditLookup,
	"GET /v1/feed/{province}/file":           auditLookup,
	"GET /v1/status-lists/{number}":          auditLookup,
	"GET /v1/authority":                      auditLookup,
	"POST /v1/credentials/history":           auditLookup,
	"POST /v1/status-previews":               auditLookup,
	"GET /v1/status-progress/{position}":     auditLookup,
	"GET /v1/status-proposals":               auditLookup,
	"GET /v1/status-proposals/{id}":          auditLookup,
	"GET /v1/national-list":                  auditLookup,
	"GET /v1/trust-lists":                    auditLookup,
	"GET /v1/trust-lists/{province}/history": auditLookup,
	"GET /v1/trust-lists/{province}":         auditLookup,
	"GET /v1/compaction":                     auditLookup,
	"GET /v1/heads":                          auditLookup,
	"GET /v1/federation":                     auditLookup,
	"GET /v1/federation/evidence":            auditLookup,
	"POST /v1/offline-pack":                  auditLookup,
	"GET /v1/cluster/reports":                auditLookup,
	"GET /v1/cluster/members":                auditLookup,
	"GET /v1/cluster/upgrade":                auditLookup,
	"GET /v1/audit/checkpoint":               auditLookup,

	"POST /v1/verify":         auditVerdicts,
	"POST /v1/verify/batch":   auditVerdicts,
	"POST /v1/verify/receipt": auditVerdicts,

	"GET /v1/session":           auditNone,
	"GET /v1/session/challenge": auditNone,
	"GET /v1/session/oidc":      auditNone,
	"GET /v1/node":              auditNone,
	"GET /v1/openapi.json":      auditNone,
	"GET /livez":                auditNone,
	"GET /readyz":               auditNone,
	"GET /metrics":              auditNone,
	"/":                         auditNone, // package sharing reclassifies its requests
}
