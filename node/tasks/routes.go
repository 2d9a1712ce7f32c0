package tasks

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/issuing/summaries"
	"github.com/hutong-project/hutong/node/query/queries/home"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
)

// A Node reports on the local node, in English. operate.Handler implements it.
type Node interface {
	State(context.Context) api.NodeState
	ReadinessFailures() string
}

// Summaries compares the connectors' summaries with a view's trust list. summaries.Service
// implements it.
type Summaries interface {
	Province(*registry.View) summaries.Tally
	Authority(view *registry.View, authority string) summaries.Tally
}

// Config holds the other features from which tasks are derived. All fields are required.
type Config struct {
	Node Node
	CRLs func(context.Context) (api.CRLs, error)
	// Refusals returns the counts of this node alone.
	Refusals  func() (api.Refusals, error)
	Summaries Summaries
	// UncheckedAnchors returns the IDs of the anchors whose CRL is not checked, in a new slice.
	UncheckedAnchors func() ([]string, error)
	// PendingObjections counts the objections that an authority must decide.
	PendingObjections func(authority string) (count int, earliestDeadline trust.Time, err error)
	// LimitedOffices returns the offices that this node has refused for too many misses.
	LimitedOffices func() []home.Office
}

type service struct {
	cfg       Config
	host      *feature.Host
	isRunning atomic.Bool

	refusalsTurn       chan struct{} // whoever has filled it owns the following fields
	refusals           api.Refusals
	refusalsReadAt     time.Time
	refusalsListNumber uint64 // a new trust list may resolve refusals

	latestScan   atomic.Pointer[scanResult] // never nil
	scanRequests chan struct{}
}

// Feature serves the tasks of the operator and of each authority, and the details behind them.
func Feature(cfg Config) feature.Feature {
	s := &service{
		cfg:          cfg,
		refusalsTurn: make(chan struct{}, 1),
		scanRequests: make(chan struct{}, 1),
	}
	s.latestScan.Store(&scanResult{replaced: make(chan struct{})})
	return feature.Feature{
		Open: func(host *feature.Host) error {
			s.host = host
			return nil
		},
		Routes: func(*route.Shared) []route.Route { return s.routes() },
		Calls: []feature.CallHandler{
			newCallHandler(s, callTasks, func(ctx context.Context) ([]Task, error) { return s.localTasks(ctx), nil }),
			newCallHandler(s, callRefusals, func(context.Context) (api.Refusals, error) { return cfg.Refusals() }),
			newCallHandler(s, callLimitedOffices, func(context.Context) ([]home.Office, error) {
				return cfg.LimitedOffices(), nil
			}),
		},
		Run: func(ctx context.Context) error {
			s.isRunning.Store(true)
			s.runAnchorScans(ctx)
			return nil
		},
	}
}

func (s *service) routes() []route.Route {
	return []route.Route{
		{
			Pattern:       "GET /v1/tasks",
			Policy:        route.OperatorOnly,
			Audit:         route.AuditLookup,
			Class:         route.OtherEndpoint,
			Handle:        s.handleTasks,
			SummaryZH:     "本省的待办事项",
			SummaryEN:     "The operator's tasks",
			RequiredToken: "operator",
			Response:      api.TaskList{},
		},
		{
			Pattern:   "GET /v1/tasks/enrolment",
			Policy:    route.Anyone,
			Audit:     route.AuditLookup,
			Class:     route.OtherEndpoint,
			Handle:    s.handleEnrolmentTasks,
			SummaryZH: "与证书续期和核验受阻有关的待办事项",
			SummaryEN: "The tasks about expiring anchors and refused licences",
			Response:  api.TaskList{},
		},
		{
			Pattern:       "GET /v1/expiring-certificates",
			Policy:        route.OperatorOnly,
			Audit:         route.AuditLookup,
			Class:         route.OtherEndpoint,
			Handle:        s.handleExpiring,
			SummaryZH:     "即将到期或已被吊销、需要换证的信任锚",
			SummaryEN:     "The expiring or revoked anchors that need a successor",
			RequiredToken: "operator",
			Response:      []api.ExpiringCertificate{},
		},
		{
			Pattern:       "GET /v1/refusals",
			Policy:        route.AuthorityOrOperator,
			Audit:         route.AuditLookup,
			Class:         route.OtherEndpoint,
			Handle:        s.handleRefusals,
			SummaryZH:     "本省证照核验受阻的次数",
			SummaryEN:     "How often the province's licences were turned away",
			RequiredToken: "authority or operator",
			Response:      api.Refusals{},
		},
		{
			Pattern:            "GET /v1/gaps",
			Policy:             route.AuthorityOrOperator,
			Audit:              route.AuditLookup,
			Class:              route.OtherEndpoint,
			Handle:             s.handleGaps,
			SummaryZH:          "现行有效但将无法通过核验的证照数量",
			SummaryEN:          "How many licences in force would be turned away, and why",
			RequiredToken:      "authority or operator",
			AllowedQueryParams: "limit",
			Response:           api.GapReport{},
		},
		{
			Pattern:       "GET /v1/authorities/{authority}",
			Policy:        route.OperatorOnly,
			Audit:         route.AuditLookup,
			Class:         route.OtherEndpoint,
			Handle:        s.handleAuthority,
			SummaryZH:     "某签发机关的详情",
			SummaryEN:     "Describe one of the province's authorities",
			RequiredToken: "operator",
			Response:      api.AuthorityDetail{},
		},
		{
			Pattern:       "GET /v1/authority/tasks",
			Policy:        route.AuthorityOnly,
			Audit:         route.AuditLookup,
			Class:         route.OtherEndpoint,
			Handle:        s.handleOfficerTasks,
			SummaryZH:     "本机关的待办事项",
			SummaryEN:     "The calling authority's tasks",
			RequiredToken: "authority",
			Response:      api.TaskList{},
		},
	}
}

// localProvince returns the current view, and the local province in it, which may be empty.
func (s *service) localProvince() (*registry.View, *registry.Province) {
	view := s.host.Registry.View()
	return view, cmp.Or(view.Provinces[view.LocalProvince], new(registry.Province))
}

// handleTasks collects its parts concurrently, because each may wait for a node that hangs.
func (s *service) handleTasks(c *route.Call) error {
	ctx := c.R.Context()
	var nodeTasks, officeTasks []Task
	var crlReport, enrolmentReport report
	var wg sync.WaitGroup
	wg.Go(func() { nodeTasks = s.clusterTasks(ctx) })
	wg.Go(func() { officeTasks = s.limitedOfficeTasks(ctx) })
	wg.Go(func() { crlReport.checkCRLs(s.readCRLs(ctx, &crlReport)) })
	s.checkEnrolment(ctx, &enrolmentReport)
	wg.Wait()

	tasks := slices.Concat(nodeTasks, officeTasks, crlReport.tasks, enrolmentReport.tasks)
	return c.WritePrivateJSON(api.TaskList{Now: s.host.Now(), Tasks: toActions(tasks)})
}

// readCRLs returns the state of the CRLs. If that is unknown, it says so in r.
func (s *service) readCRLs(ctx context.Context, r *report) api.CRLs {
	crls, err := s.cfg.CRLs(ctx)
	if err != nil {
		r.tasks = append(r.tasks, Unknown("the state of the CRLs is unknown"))
	}

	return crls
}

func (s *service) handleEnrolmentTasks(c *route.Call) error {
	r := report{isPublic: true}
	s.checkEnrolment(c.R.Context(), &r)
	return c.WriteJSON(api.TaskList{Now: s.host.Now(), Tasks: toActions(r.tasks)})
}

func (s *service) checkEnrolment(ctx context.Context, r *report) {
	view, province := s.localProvince()
	now := s.host.Now()
	r.checkExpiring(expiringCertificates(province.List, "", now), now)
	r.checkAnchors(s.problemsOfProvince(ctx), operatorAnchorAdvice)
	if province.Entry != nil && province.List != nil {
		r.checkAdmittedPeers(province.Entry.Peers, province.List.Peers)
	}

	r.checkProvinceGaps(s.cfg.Summaries.Province(view), province.List)
	r.checkRefusals(s.clusterRefusals(ctx))
}

func (s *service) handleExpiring(c *route.Call) error {
	_, province := s.localProvince()
	expiring := expiringCertificates(province.List, "", s.host.Now())
	return c.WritePrivateJSON(slices.Insert(expiring, 0, s.problemsOfProvince(c.R.Context()).stopped...))
}

// handleRefusals relies on the route's policy: only an operator has no authority.
func (s *service) handleRefusals(c *route.Call) error {
	return c.WritePrivateJSON(s.refusalsOf(c.R.Context(), c.Principal.Authority))
}
