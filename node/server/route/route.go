package route

import (
	"fmt"
	"net/http"
	"strings"
)

// A Route is one endpoint of the API. Pattern, Policy, Audit, Class, Handle and the summaries are
// required; see Check.
type Route struct {
	Pattern string // as for http.ServeMux
	Policy  Policy // checked before the body is read
	Audit   AuditClass
	Class   EndpointClass
	Handle  func(*Call) error // writes the response, or returns an error that becomes a problem response
	Off     bool              // the node lacks what the route needs; the response is then 404

	// URLQuery has the parameters, separated by spaces. A request with any other is refused, unless
	// the route has Match or ForeignQuery.
	URLQuery string
	// ForeignURLQuery is for a query that another protocol defines.
	ForeignURLQuery bool

	// Note tells the audit log what a JSON body concerns. ReadJSON and WriteJSON call it if there
	// is a log. It may be nil.
	Note func(c *Call, body any)

	// Match is for paths that no pattern can describe. It selects among the requests that fit no
	// other route. Pattern is then only the action in the audit log, and openapi.json does not show
	// the route.
	Match func(*http.Request) bool
	// Throttle answers a client of a route with Match that has exceeded the rate limit. If it is
	// nil or returns false, the client gets a problem.
	Throttle func(http.ResponseWriter, *http.Request) bool

	// The other fields describe the route in openapi.json.

	ZH, EN  string // the summaries
	Token   string // whose access token it needs; empty: none
	Header  string // an optional request header
	In, Out any    // values of the types of the JSON bodies; without Out and Answer, the route redirects
	Media   string // space-separated media types of the request, other than the JSON of In
	Answer  string // space-separated media types of the response; with Out, the default is JSON
}

// An AuditClass says how the audit log records the requests of a route. Refusals for lack of rights
// are recorded in every class.
type AuditClass int

// The audit classes. Downloads of keys or of the whole state count as changes.
const (
	// durable before the handler runs and again before the response; otherwise refused
	AuditChange AuditClass = iota + 1
	// durable before the response, but served even if the log fails
	AuditSignIn
	// queued; never waits or fails
	AuditLookup
	// like AuditLookup, with one entry for each verdict
	AuditVerdicts
	// probes and static content
	AuditNone
)

// An EndpointClass says whether a route's response can say that a credential is in force.
type EndpointClass int

// The classes of endpoints.
const (
	OtherEndpoint  EndpointClass = iota + 1
	StatusEndpoint               // TestModel must ask it (docs/evidence/correctness.md)
)

// Check returns an error if rt leaves a decision open. No decision has a default, because a wrong
// one would not show.
func (rt *Route) Check() error {
	switch {
	case rt.Pattern == "" ||
		rt.Handle == nil ||
		rt.Policy == nil ||
		rt.Audit == 0 ||
		rt.Class == 0 ||
		rt.ZH == "" ||
		rt.EN == "":
		return fmt.Errorf("route %q: want Pattern, Policy, Audit, Class, Handle, ZH and EN", rt.Pattern)
	case rt.Audit == AuditNone && strings.HasPrefix(rt.Pattern, http.MethodPost):
		return fmt.Errorf("route %q: the audit log must record a POST", rt.Pattern)
	}

	return nil
}

// WithNote sets Note in all routes and returns them.
func WithNote(note func(c *Call, body any), routes []Route) []Route {
	for i := range routes {
		routes[i].Note = note
	}

	return routes
}
