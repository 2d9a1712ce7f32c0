// Package phone serves the demo's simulation of a citizen's app. The page shows a short-lived QR
// code and who checked the licence, and lets the holder agree to a request for a copy or refuse it.
// Because a newcomer plays every role, it also offers a simulated portal, the sample files, and a
// [RoleConsole] for each other role.
// A demo on the user's own files has only these consoles: see [OpenFiles].
//
// A real app authenticates the holder. This page does not, so it listens on loopback only, below a
// random path that other users and other sites cannot guess. No node serves it.
package phone

import (
	"context"
	"crypto/rand"
	"embed"
	"encoding/json"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"os"
	"strings"
	"time"

	"rsc.io/qr"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/console"
)

//go:embed static
var staticFiles embed.FS

// A Platform is what the holder's app calls in its home province. Its methods are called concurrently.
type Platform interface {
	// NewLiveCode returns a new live code for the licence.
	NewLiveCode(ctx context.Context, identifier string) (string, error)
	// PendingRequests returns the requests that await the holder's decision, oldest first.
	PendingRequests(ctx context.Context) ([]ConsentRequest, error)
	// DecideConsent stores the holder's decision about a request.
	DecideConsent(ctx context.Context, id string, granted bool) error
	// UsageRecords returns the latest usage records of the licence, newest first.
	UsageRecords(ctx context.Context, identifier string) (api.UsagePage, error)
}

// A ConsentRequest is a request for consent, with the names that the holder reads.
type ConsentRequest struct {
	api.PendingConsent
	Office  string `json:"office"`
	Licence string `json:"licence"`
}

// A Licence is one of the holder's licences.
type Licence struct {
	Title      string `json:"title"`
	Identifier string `json:"identifier"`
}

// A Sample is a file to drop on the check page, with the verdict to expect.
type Sample struct {
	File  string `json:"file"`
	Valid bool   `json:"valid"`
	ZH    string `json:"zh"`
	EN    string `json:"en"`
}

// Config is what the page shows.
type Config struct {
	Holder    string        `json:"holder"`
	Licences  []Licence     `json:"licences"`
	Counter   string        `json:"counter"` // URL of the check page
	Samples   []Sample      `json:"samples"`
	SampleDir string        `json:"-"`
	Platform  Platform      `json:"-"`
	Consoles  []RoleConsole `json:"-"`

	// NewLicence returns an OFD file with a new identifier, for the visitor to revoke. It is called
	// concurrently.
	NewLicence func() ([]byte, error) `json:"-"`

	// RequestCardCopy asks the holder for a copy of the identity card or, if consentID is not empty,
	// polls that request. It returns the answer to the consent query until the holder agrees, and
	// then the answer to the copy query. It is called concurrently.
	RequestCardCopy func(ctx context.Context, consentID string) (api.Answer, error) `json:"-"`
}

// A Server serves the page until it is closed.
type Server struct {
	URL string

	config     Config
	httpServer http.Server
	done       chan struct{}
}

// Open serves the page on a free port of 127.0.0.1.
func Open(cfg Config) (*Server, error) {
	s := &Server{config: cfg}
	if err := s.startServing(s.routes(), cfg.Consoles); err != nil {
		return nil, err
	}

	return s, nil
}

// startServing serves the routes and the role consoles below a secret path, and sets s.URL.
func (s *Server) startServing(routes http.Handler, consoles []RoleConsole) error {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return fmt.Errorf("serving the demo's pages: %w", err)
	}

	const secretLength = 16 // 80 bits
	secretPath := "/" + strings.ToLower(rand.Text()[:secretLength])
	s.URL = fmt.Sprintf("http://localhost:%d%s/", listener.Addr().(*net.TCPAddr).Port, secretPath)
	s.done = make(chan struct{})

	mux := http.NewServeMux()
	mux.Handle("GET "+console.Path, console.New()) // the page uses its style sheet and modules
	mux.Handle(secretPath+"/", http.StripPrefix(secretPath, withPrivacyHeaders(routes)))
	for _, roleConsole := range consoles {
		if err := roleConsole.mount(mux, secretPath); err != nil {
			_ = listener.Close()
			return fmt.Errorf("serving the demo's pages: %w", err)
		}
	}

	s.httpServer.Handler = mux
	s.httpServer.ReadHeaderTimeout = 10 * time.Second
	go func() {
		defer close(s.done)
		_ = s.httpServer.Serve(listener) // returns when Close is called
	}()

	return nil
}

// Close stops the server and its connections.
func (s *Server) Close() error {
	err := s.httpServer.Close()
	<-s.done
	return err
}

func (s *Server) routes() http.Handler {
	files, _ := fs.Sub(staticFiles, "static") // the name is valid
	mux := http.NewServeMux()
	platform := s.config.Platform
	mux.Handle("GET /", http.FileServerFS(files))
	mux.Handle("GET /config", jsonHandler(func(*http.Request) (any, error) { return s.config, nil }))
	mux.Handle("GET /requests",
		jsonHandler(func(r *http.Request) (any, error) { return platform.PendingRequests(r.Context()) }))
	mux.Handle("POST /codes/{identifier}", jsonHandler(s.handleNewCode))
	mux.Handle("POST /licences", jsonHandler(func(*http.Request) (any, error) { return s.config.NewLicence() }))
	mux.Handle("GET /uses/{identifier}", jsonHandler(func(r *http.Request) (any, error) {
		return platform.UsageRecords(r.Context(), r.PathValue("identifier"))
	}))

	mux.Handle("POST /attachments", jsonHandler(func(r *http.Request) (any, error) {
		return s.config.RequestCardCopy(r.Context(), r.URL.Query().Get("consent"))
	}))

	for decision, granted := range map[string]bool{"agree": true, "refuse": false} {
		mux.Handle("POST /requests/{id}/"+decision, jsonHandler(func(r *http.Request) (any, error) {
			return nil, platform.DecideConsent(r.Context(), r.PathValue("id"), granted)
		}))
	}

	for _, sample := range s.config.Samples {
		mux.HandleFunc("GET /samples/"+sample.File, func(w http.ResponseWriter, r *http.Request) {
			http.ServeFileFS(w, r, os.DirFS(s.config.SampleDir), sample.File)
		})
	}

	return mux
}

func withPrivacyHeaders(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Security-Policy", console.ContentSecurityPolicy)
		w.Header().Set("Referrer-Policy", "no-referrer")
		w.Header().Set("Cache-Control", "no-store")
		next.ServeHTTP(w, r)
	})
}

// jsonHandler returns a handler that responds with the result of f as JSON, or with its error and
// status 502.
func jsonHandler(f func(*http.Request) (any, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		result, err := f(r)
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadGateway)
			return
		}

		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(result) // the browser may have disconnected
	}
}

// handleNewCode returns a new live code as text and as a PNG.
func (s *Server) handleNewCode(r *http.Request) (any, error) {
	text, err := s.config.Platform.NewLiveCode(r.Context(), r.PathValue("identifier"))
	if err != nil {
		return nil, err
	}

	qrCode, err := qr.Encode(text, qr.M)
	if err != nil {
		return nil, err
	}

	return map[string]any{"text": text, "png": qrCode.PNG()}, nil
}
