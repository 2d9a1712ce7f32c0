package httpapi

import (
	"net/http"
	"strings"

	"github.com/hutong-project/hutong/node/server/route"
)

var errAddressForbidden = route.NewProblem(http.StatusForbidden, "forbidden", "This address is not allowed",
	"the province's operator must add the address to api.allow in settings.yaml and run `hutong province publish`. An operator who is also locked out must run `hutong province publish --settings-only --out FILE` and `hutong province pack`, install one node's bundle and restart that node")

// consolePath is where a Server mounts its Console.
const consolePath = "/console/"

// A Console serves the web pages below /console/.
type Console interface {
	http.Handler
	// ServeForbidden sends the page for a browser whose address is not allowed.
	ServeForbidden(http.ResponseWriter)
}

// isConsoleNavigation reports whether r comes from a browser that navigates to the root or to a
// page of the console.
func (s *Server) isConsoleNavigation(r *http.Request) bool {
	asksForPage := s.console != nil && route.ScopeOf(r) == route.APIAndPages && r.Method == http.MethodGet &&
		strings.Contains(r.Header.Get("Accept"), "text/html")
	return asksForPage && (r.URL.Path == "/" || strings.HasPrefix(r.URL.Path+"/", consolePath))
}

// relativeURL returns the URL of a path on this node, relative to the URL of r. Unlike the absolute
// path, it stays correct if a proxy serves the node under a prefix.
func relativeURL(r *http.Request, path string) string {
	return strings.Repeat("../", strings.Count(r.URL.EscapedPath(), "/")-1) + path[1:]
}

// redirectToConsole redirects to the console. http.Redirect would make the reference absolute.
func redirectToConsole(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Location", relativeURL(r, consolePath))
	w.Header().Set("Content-Type", "text/html")
	w.WriteHeader(http.StatusFound)
}

// writeForbidden refuses a client whose address is not allowed.
func (s *Server) writeForbidden(w http.ResponseWriter, r *http.Request) {
	if s.isConsoleNavigation(r) {
		s.console.ServeForbidden(w)
		return
	}

	route.WriteProblem(w, r, errAddressForbidden.Problem)
}
