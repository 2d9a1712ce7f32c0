package apitest

import (
	"bytes"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hutong-project/hutong/node/base/expiry"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/issuing"
	"github.com/hutong-project/hutong/node/publish/lists"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/node/server/httpapi"
	"github.com/hutong-project/hutong/node/server/livesettings"
	"github.com/hutong-project/hutong/node/server/operate"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/node/testbed/sample"
	"github.com/hutong-project/hutong/node/verify"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/trusttest"
)

type (
	sharedConfig = route.Config
	serverConfig = httpapi.Config
)

// Config is everything that a test can change about its server.
type Config struct {
	sharedConfig
	serverConfig // without Shared and Routes
	Verifying    verify.Config
	Issuing      issuing.Config
	Lists        lists.Publisher
	Operate      operate.Config

	// More returns the routes of features. It may be nil. The Front has no Server yet.
	More func(*Front) []route.Route
}

// A Front is a server of a test, with its handlers and the log that it writes.
type Front struct {
	*httpapi.Server
	Shared    *route.Shared
	Verifying *verify.Handler
	Issuing   *issuing.Handler
	Log       *bytes.Buffer

	t testing.TB
}

func configOf(p *sample.Province, tokens *access.Tokens, log *slog.Logger) Config {
	everybody := trusttest.Must(access.NewAddressFilter([]string{"0.0.0.0/0", "::/0"}, 0, 0))
	return Config{
		sharedConfig: route.Config{
			Node:          "sample",
			Province:      sample.Code,
			Reader:        p.Registry,
			Consistency:   p.Registry,
			AddressFilter: everybody,
			Metrics:       route.NewMetrics(nil),
			Clock:         time.Now,
		},
		serverConfig: httpapi.Config{Tokens: tokens, Logger: log},
		Issuing:      issuing.Config{StatusLog: p.Registry, Heartbeats: p.Registry},
		Lists:        p.Registry,
	}
}

func (f *Front) build(cfg Config) {
	if cfg.Operate.Health != nil {
		cfg.Verifying.Health = cfg.Operate.Health
	}

	s := route.NewShared(cfg.sharedConfig)
	f.Shared = s
	cfg.Operate.Deadlines = func() []expiry.Deadline { return expiry.Deadlines(s.Source.View(), s.Now()) }
	f.Verifying = verify.New(s, cfg.Verifying)
	cfg.Issuing.Verifier = f.Verifying
	f.Issuing = issuing.New(s, cfg.Issuing)
	cfg.Shared = s
	cfg.Routes = slices.Concat(
		f.Verifying.Routes(),
		f.Issuing.Routes(),
		lists.New(s, cfg.Lists).Routes(),
		operate.New(s, cfg.Operate).Routes(),
	)
	if cfg.More != nil {
		cfg.Routes = append(cfg.Routes, cfg.More(f)...)
	}

	f.Server = httpapi.New(cfg.serverConfig)
}

// ServerOf returns a server for p, for tests that need no World.
func ServerOf(p *sample.Province, tokens *access.Tokens) *httpapi.Server {
	f := new(Front)
	cfg := configOf(p, tokens, slog.New(slog.DiscardHandler))
	f.build(cfg)
	return f.Server
}

// Front returns a server for the world's registry.
func (w *World) Front(t testing.TB) *Front { return w.FrontWith(t, func(*Config) {}) }

// FrontWith is Front with a modified configuration.
func (w *World) FrontWith(t testing.TB, change func(*Config)) *Front {
	t.Helper()
	f := &Front{t: t, Log: &bytes.Buffer{}}
	cfg := configOf(w.Province, w.Tokens, slog.New(slog.NewTextHandler(f.Log, nil)))
	change(&cfg)
	f.build(cfg)
	return f
}

// Host returns what a node of the world would offer to a feature.
func (w *World) Host() *feature.Host {
	h := &feature.Host{
		Config:  &config.Config{Province: string(sample.Code)},
		Keys:    feature.Keys{Head: []*sm2sig.PrivateKey{w.HeadKey()}},
		Tokens:  w.Tokens,
		Clock:   time.Now,
		Log:     slog.New(slog.DiscardHandler),
		Metrics: prometheus.NewRegistry(),
	}
	h.Settings = trusttest.Must(livesettings.Open(h.Config, nil, nil))
	h.SetRegistry(w.Registry)
	return h
}

// With opens a feature and returns the change that adds its routes to a Config. It does not start
// Run. The end of the test closes it.
func With(t testing.TB, added feature.Feature, host *feature.Host) func(*Config) {
	t.Helper()
	if added.Open != nil {
		if err := added.Open(host); err != nil {
			t.Fatal(err)
		}
	}

	if added.Close != nil {
		t.Cleanup(func() {
			if err := added.Close(); err != nil {
				t.Error(err)
			}
		})
	}

	return func(c *Config) { c.More = func(f *Front) []route.Route { return added.Routes(f.Shared) } }
}

// A Request is what a test sends.
type Request struct {
	Method, Path string
	Kind         string // Content-Type; "": none
	Token        string
	Body         string
	Header       http.Header
}

// Send passes a request to ServeHTTP and checks the response against the OpenAPI document.
func (f *Front) Send(r Request) *httptest.ResponseRecorder {
	if r.Method == "" {
		r.Method = http.MethodGet
	}

	in := httptest.NewRequest(r.Method, r.Path, strings.NewReader(r.Body))
	if r.Kind != "" {
		in.Header.Set("Content-Type", r.Kind)
	}

	if r.Token != "" {
		in.Header.Set("Authorization", "Bearer "+r.Token)
	}

	for name, values := range r.Header {
		in.Header[name] = values
	}

	out := httptest.NewRecorder()
	f.ServeHTTP(out, in)
	pattern := f.PatternOf(in)
	if err := fitsOpenAPI(pattern, out); err != nil {
		f.t.Errorf("the response to %s does not fit openapi.json: %v", pattern, err)
	}

	return out
}
