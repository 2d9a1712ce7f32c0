// Package lists serves the routes of signed documents: the national list, trust lists and compaction statements.
//
// Lists and compaction statements need no token: their signatures authorize them. The cluster checks those signatures.
package lists

import (
	"sync"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/httpapi/route"
)

// Config holds the dependencies of a Handler.
type Config struct {
	Lists     Lists
	Compactor Compactor // nil disables the compaction routes
}

// A Handler serves and accepts signed documents.
type Handler struct {
	*route.Shared
	cfg      Config
	planning sync.Mutex // allows one plan of a compaction at a time, because planning reads the whole log
	sending  copies
}

// New returns a Handler.
func New(s *route.Shared, cfg Config) *Handler { return &Handler{Shared: s, cfg: cfg} }

// Routes returns the routes of h.
func (h *Handler) Routes() []route.Route {
	return route.Noting(noteBody, []route.Route{
		{
			Pattern: "GET /v1/national-list", Policy: route.Anyone, Audit: route.AuditLookup, Door: route.NoDoor, Handle: h.nationalList,
			ZH: "读取国家清单", EN: "Read the national list", Query: "sequence", Header: "If-None-Match", Answer: "application/json",
		},
		{
			Pattern: "POST /v1/national-list", Policy: route.Anyone, Audit: route.AuditChange, Door: route.NoDoor, Handle: h.adoptNational,
			ZH: "发布国家清单", EN: "Publish a national list", Media: "application/json", Out: api.Adopted{},
		},
		{
			Pattern: "POST /v1/trust-lists", Policy: route.Anyone, Audit: route.AuditChange, Door: route.NoDoor, Handle: h.publish,
			ZH: "发布省级信任清单", EN: "Publish a trust list", Media: "application/json", Out: api.Adopted{},
		},
		{
			Pattern: "GET /v1/trust-lists/{province}", Policy: route.Anyone, Audit: route.AuditLookup, Door: route.NoDoor, Handle: h.trustList,
			ZH: "读取某省信任清单", EN: "Read a province's trust list", Query: "digest", Header: "If-None-Match",
			Answer: "application/json",
		},
		{
			Pattern: "GET /v1/trust-lists/{province}/history", Policy: route.Anyone, Audit: route.AuditLookup, Door: route.NoDoor,
			Handle: h.history,
			ZH:     "某省本会话的历史声明", EN: "Earlier heads of a province's session", Query: "skip", Out: api.ListHistory{},
		},
		{
			Pattern: "GET /v1/compaction", Policy: route.OperatorOnly, Audit: route.AuditLookup, Door: route.NoDoor,
			Handle: h.planCompaction, Off: h.cfg.Compactor == nil,
			ZH: "生成压缩声明草稿", EN: "Plan a compaction of the province's log", Token: "operator", Query: "retention",
			Answer: "application/json",
		},
		{
			Pattern: "POST /v1/compaction", Policy: route.Anyone, Audit: route.AuditChange, Door: route.NoDoor,
			Handle: h.compact, Off: h.cfg.Compactor == nil,
			ZH: "压缩状态日志", EN: "Compact the province's log", Media: "application/json", Out: api.Adopted{},
		},
	})
}

// noteBody implements route.Route.Note.
func noteBody(c *route.Call, body any) {
	if b, ok := body.(api.Adopted); ok {
		c.Trail.Note("document", b.Digest.String())
	}
}
