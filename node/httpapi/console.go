package httpapi

import (
	"net/http"
	"strings"
)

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
	return s.console != nil && scopeOf(r) == apiAndPages && r.Method == http.MethodGet && strings.Contains(r.Header.Get("Accept"), "text/html") &&
		(r.URL.Path == "/" || strings.HasPrefix(r.URL.Path+"/", consolePath))
}

// forbid refuses a client whose address is not allowed.
func (s *Server) forbid(w http.ResponseWriter, r *http.Request) {
	if s.opensConsole(r) {
		s.console.Forbidden(w)
		return
	}
	writeProblem(w, r, errAddressForbidden.Problem)
}
