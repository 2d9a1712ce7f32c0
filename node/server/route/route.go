package route

import (
	"fmt"
	"net/http"
	"strings"
)

// A Route is one endpoint of the API. Pattern, Policy, Audit, Class, Handle and the summaries are
// required; see Validate.
type Route struct {
	Pattern  string // as for http.ServeMux
	Policy   Policy // checked before the body is read
	Audit    AuditClass
	Class    EndpointClass
	Handle   func(*Call) error // writes the response, or returns an error that becomes a problem response
	Disabled bool              // the node does not have what the route needs; the response is then 404

	// AllowedQueryParams lists the allowed parameters, separated by spaces. A request with any
	// other parameter is refused, unless the route has Match or AllowAnyURLQuery.
	AllowedQueryParams string
	// AllowAnyURLQuery is for a query that another protocol defines.
	AllowAnyURLQuery bool

	// AuditBody tells the audit log what a JSON body concerns. ReadJSON and WriteJSON call it if
	// there is a log. It may be nil.
	AuditBody func(c *Call, body any)

	// Match is for paths that no pattern can describe. It selects among the requests that fit no
	// other route. Pattern is then only the action in the audit log, and openapi.json does not show
	// the route.
	Match func(*http.Request) bool
	// HandleRateLimited responds to a client that has exceeded the rate limit on a route with
	// Match. If it is nil or returns false, the client gets a problem response.
	HandleRateLimited func(http.ResponseWriter, *http.Request) bool

	// The other fields describe the route in openapi.json.

	SummaryZH, SummaryEN string
	RequiredToken        string // whose access token the route needs; empty if it needs none
	OptionalToken        string // whose access token the route uses, although it needs none
	OptionalHeader       string // an optional request header
	// Request and Response are values of the types of the JSON bodies. A route with neither
	// Response nor ResponseMediaTypes redirects.
	Request, Response  any
	RequestMediaTypes  string // space-separated media types, other than the JSON of Request
	ResponseMediaTypes string // space-separated media types; defaults to JSON if Response is set
}

// An AuditClass says how the audit log records the requests of a route. Refusals for lack of rights
// are recorded in every class.
type AuditClass int

// The audit classes. Downloads of keys or of the whole state count as changes.
const (
	// AuditChange writes a durable entry before the handler runs and another before the response.
	// If it cannot, the request is refused.
	AuditChange AuditClass = iota + 1
	// AuditSignIn writes a durable entry before the response, but serves the request even if the
	// log fails.
	AuditSignIn
	// AuditLookup queues the entry, and never waits or fails.
	AuditLookup
	// AuditVerdicts is like AuditLookup, with one entry for each verdict.
	AuditVerdicts
	// AuditNone is for probes and static content.
	AuditNone
)

// An EndpointClass says whether a route's response can say that a credential is in force.
type EndpointClass int

// The classes of endpoints.
const (
	OtherEndpoint  EndpointClass = iota + 1
	StatusEndpoint               // TestModel must exercise it (docs/evidence/tests.md)
)

// Validate returns an error if a required field of rt is not set. These fields have no defaults,
// because a wrong default would go unnoticed.
func (rt *Route) Validate() error {
	switch {
	case rt.Pattern == "" ||
		rt.Handle == nil ||
		rt.Policy == nil ||
		rt.Audit == 0 ||
		rt.Class == 0 ||
		rt.SummaryZH == "" ||
		rt.SummaryEN == "":
		return fmt.Errorf("route %q: Pattern, Policy, Audit, Class, Handle, SummaryZH and SummaryEN must all be set",
			rt.Pattern)
	case rt.Audit == AuditNone && strings.HasPrefix(rt.Pattern, http.MethodPost):
		return fmt.Errorf("route %q: the audit log must record a POST", rt.Pattern)
	}

	return nil
}

// WithAuditBody sets AuditBody in all routes and returns them.
func WithAuditBody(auditBody func(c *Call, body any), routes []Route) []Route {
	for i := range routes {
		routes[i].AuditBody = auditBody
	}

	return routes
}
