package httpapi

import (
	"net/http"
	"strings"

	"github.com/hutong-project/hutong/node/server/route"
)

var errAddressForbidden = route.NewProblem(
	http.StatusForbidden,
	"forbidden",
	"This address is not allowed",
	"the province's operator adds it to api.allow in settings.yaml, and runs `hutong province publish`. An operator who is locked out too runs `hutong province publish --settings-only --out FILE` and `hutong province pack`, installs one node's bundle and restarts that node",
)

// consolePath is where a Server mounts its Console.
const consolePath = "/console/"

// A Console serves the web pages below /console/.
type Console interface {
	http.Handler
	// Forbidden sends the page for a browser whose address is not allowed.
	Forbidden(http.ResponseWriter)
}

// opensConsole reports whether r comes from a browser that navigates to the root or to a page of
// the console.
func (s *Server) opensConsole(r *http.Request) bool {
	return s.console != nil &&
		route.ScopeOf(r) == route.APIAndPages &&
		r.Method == http.MethodGet &&
		strings.Contains(r.Header.Get("Accept"), "text/html") &&
		(r.URL.Path == "/" || strings.HasPrefix(r.URL.Path+"/", consolePath))
}

// relative returns the reference from r to a path of this node. Unlike the path, it is also right
// if a proxy serves the node under a prefix.
func relative(r *http.Request, path string) string {
	return strings.Repeat("../", strings.Count(r.URL.EscapedPath(), "/")-1) + path[1:]
}

// toConsole redirects to the console. http.Redirect would make the reference absolute.
func toConsole(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Location", relative(r, consolePath))
	w.Header().Set("Content-Type", "text/html")
	w.WriteHeader(http.StatusFound)
}

// forbid refuses a client whose address is not allowed.
func (s *Server) forbid(w http.ResponseWriter, r *http.Request) {
	if s.opensConsole(r) {
		s.console.Forbidden(w)
		return
	}

	route.WriteProblem(w, r, errAddressForbidden.Problem)
}
