package httpapi

import (
	"net/http"
	"net/http/pprof"
	"strings"

	"github.com/hutong-project/hutong/node/server/route"
)

const profilesPath = "/debug/pprof/"

// isProfileRequest reports whether r asks for a runtime profile that the server may serve. Profiles
// need no token and are expensive, so only the monitor serves them, and only to its own machine.
func (s *Server) isProfileRequest(r *http.Request) bool {
	return s.servesProfiles && route.ScopeOf(r) == route.MonitorOnly && strings.HasPrefix(r.URL.Path, profilesPath)
}

// serveProfile serves the profiles of net/http/pprof, but not the process's command line.
func serveProfile(w http.ResponseWriter, r *http.Request) {
	switch strings.TrimPrefix(r.URL.Path, profilesPath) {
	case "profile":
		pprof.Profile(w, r)
	case "trace":
		pprof.Trace(w, r)
	default:
		pprof.Index(w, r)
	}
}
