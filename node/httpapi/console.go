package httpapi

import (
	"net/http"
	"strings"

	"github.com/hutong-project/hutong/node/httpapi/route"
)

var errAddressForbidden = route.NewProblem(http.StatusForbidden, "forbidden", "This address is not allowed", "see api.allow in the node's configuration")

// consolePath is where a Server mounts its Console.
const consolePath = "/console/"

// A Console serves the web pages below /console/.
type Console interface {
	http.Handler
	// Forbidden sends the page for a browser whose address is not allowed.
	Forbidden(http.ResponseWriter)
}

// opensConsole reports whether r comes from a browser that navigates to the root or to a page of the console.
func (s *Server) opensConsole(r *http.Request) bool {
	return s.console != nil && route.ScopeOf(r) == route.APIAndPages && r.Method == http.MethodGet && strings.Contains(r.Header.Get("Accept"), "text/html") &&
		(r.URL.Path == "/" || strings.HasPrefix(r.URL.Path+"/", consolePath))
}

// forbid refuses a client whose address is not allowed.
func (s *Server) forbid(w http.ResponseWriter, r *http.Request) {
	if s.opensConsole(r) {
		s.console.Forbidden(w)
		return
	}
	route.WriteProblem(w, r, errAddressForbidden.Problem)
}
