package apitest

import (
	"bytes"
	"log/slog"
	"maps"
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
	serverConfig  // without Shared and Routes
	VerifyConfig  verify.Config
	IssuingConfig issuing.Config
	Lists         lists.Publisher
	OperateConfig operate.Config

	// ExtraRoutes returns the routes of features. It may be nil. It is called before the
	// TestServer's Server field is set.
	ExtraRoutes func(*TestServer) []route.Route
}

// A TestServer is the server of one test, with its handlers and the log that it writes.
type TestServer struct {
	*httpapi.Server
	Shared         *route.Shared
	VerifyHandler  *verify.Handler
	IssuingHandler *issuing.Handler
	Log            *bytes.Buffer

	t testing.TB
}

func defaultConfig(province *sample.Province, tokens *access.Tokens, log *slog.Logger) Config {
	allowAll := trusttest.Must(access.NewAddressFilter([]string{"0.0.0.0/0", "::/0"}, 0, 0))
	return Config{
		sharedConfig: route.Config{
			NodeID:         "sample",
			Province:       sample.Code,
			RegistryReader: province.Registry,
			Consistency:    province.Registry,
			AddressFilter:  allowAll,
			Metrics:        route.NewMetrics(nil),
			Clock:          time.Now,
		},
		serverConfig:  httpapi.Config{Tokens: tokens, Logger: log},
		IssuingConfig: issuing.Config{StatusLog: province.Registry, Heartbeats: province.Registry},
		Lists:         province.Registry,
	}
}

func (s *TestServer) build(cfg Config) {
	if cfg.OperateConfig.Health != nil {
		cfg.VerifyConfig.ClockHealth = cfg.OperateConfig.Health
	}

	shared := route.NewShared(cfg.sharedConfig)
	s.Shared = shared
	cfg.OperateConfig.Deadlines = func() []expiry.Deadline {
		return expiry.Deadlines(shared.Registry.View(), shared.Now())
	}

	s.VerifyHandler = verify.New(shared, cfg.VerifyConfig)
	cfg.IssuingConfig.Verifier = s.VerifyHandler
	s.IssuingHandler = issuing.New(shared, cfg.IssuingConfig)
	cfg.Shared = shared
	cfg.Routes = slices.Concat(
		s.VerifyHandler.Routes(),
		s.IssuingHandler.Routes(),
		lists.New(shared, cfg.Lists).Routes(),
		operate.New(shared, cfg.OperateConfig).Routes(),
	)
	if cfg.ExtraRoutes != nil {
		cfg.Routes = append(cfg.Routes, cfg.ExtraRoutes(s)...)
	}

	s.Server = httpapi.New(cfg.serverConfig)
}

// NewAPIServer returns a server for p, for tests that need no World.
func NewAPIServer(p *sample.Province, tokens *access.Tokens) *httpapi.Server {
	server := new(TestServer)
	cfg := defaultConfig(p, tokens, slog.New(slog.DiscardHandler))
	server.build(cfg)
	return server.Server
}

// NewServer returns a server for the world's registry.
func (w *World) NewServer(t testing.TB) *TestServer { return w.NewServerWith(t, func(*Config) {}) }

// NewServerWith is like NewServer, but with a modified configuration.
func (w *World) NewServerWith(t testing.TB, change func(*Config)) *TestServer {
	t.Helper()
	server := &TestServer{t: t, Log: &bytes.Buffer{}}
	cfg := defaultConfig(w.Province, w.Tokens, slog.New(slog.NewTextHandler(server.Log, nil)))
	change(&cfg)
	server.build(cfg)
	return server
}

// NewFeatureHost returns what a node of the world would offer to a feature.
func (w *World) NewFeatureHost() *feature.Host {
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

// WithFeature opens a feature and returns the change that adds its routes to a Config. It does not
// start Run. The feature is closed when the test ends.
func WithFeature(t testing.TB, feat feature.Feature, host *feature.Host) func(*Config) {
	t.Helper()
	if feat.Open != nil {
		if err := feat.Open(host); err != nil {
			t.Fatal(err)
		}
	}

	if feat.Close != nil {
		t.Cleanup(func() {
			if err := feat.Close(); err != nil {
				t.Error(err)
			}
		})
	}

	return func(c *Config) { c.ExtraRoutes = func(f *TestServer) []route.Route { return feat.Routes(f.Shared) } }
}

// A Request is what a test sends.
type Request struct {
	Method, Path string
	ContentType  string // empty omits the header
	Token        string
	Body         string
	Header       http.Header
}

// Send passes a request to ServeHTTP and checks the response against the OpenAPI document.
func (s *TestServer) Send(r Request) *httptest.ResponseRecorder {
	if r.Method == "" {
		r.Method = http.MethodGet
	}

	request := httptest.NewRequest(r.Method, r.Path, strings.NewReader(r.Body))
	if r.ContentType != "" {
		request.Header.Set("Content-Type", r.ContentType)
	}

	if r.Token != "" {
		request.Header.Set("Authorization", "Bearer "+r.Token)
	}

	maps.Copy(request.Header, r.Header)

	recorder := httptest.NewRecorder()
	s.ServeHTTP(recorder, request)
	pattern := s.PatternOf(request)
	if err := checkAgainstOpenAPI(pattern, recorder); err != nil {
		s.t.Errorf("the response to %s does not fit openapi.json: %v", pattern, err)
	}

	return recorder
}
