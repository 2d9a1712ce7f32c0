package nodetest

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/query/adapter"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/node/testbed/memnet"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/registry/pattern"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A Resolver stands in for the system that resolves a province's own code. Every code is good, and
// shows a licence of its own.
type Resolver struct {
	Province trust.Province
	Pattern  pattern.Pattern
	// Called runs before each answer, concurrently. It returns the licence's local number.
	Called func(adapter.ResolveRequest) string
	Store  config.Store // set by Start; put it into the configuration of the province's nodes

	server *httptest.Server
}

// Start serves on a network, and writes a token into dir. The caller must call Close.
func (r *Resolver) Start(network *memnet.Network, dir string) error {
	token := filepath.Join(dir, fmt.Sprintf("resolver-%s.token", r.Province))
	if err := keyfile.Write(token, []byte("resolver")); err != nil {
		return err
	}

	authority := trusttest.AuthorityCode(r.Province, 1)
	r.server = network.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		var in adapter.ResolveRequest
		if json.NewDecoder(req.Body).Decode(&in) != nil {
			w.WriteHeader(http.StatusBadRequest)
			return
		}

		_ = json.NewEncoder(w).Encode(adapter.Resolution{
			State: adapter.CodeGood,
			Licences: []adapter.Licence{{
				LocalNumber: r.Called(in),
				Authority:   authority,
				Type:        LicenceType,
				Status:      "active",
				Holders:     []query.Holder{{Name: "示例甲"}},
			}},
		})
	}))

	r.server.Start()
	r.Store = config.Store{
		Dialect:        config.AdapterDialect,
		Address:        r.server.URL,
		Patterns:       []string{r.Pattern.ID},
		AllIdentifiers: true,
		TokenFile:      token,
	}
	return nil
}

// Configure makes r a node's only store, open to every requester.
func (r *Resolver) Configure(c *config.Config) {
	c.Stores = []config.Store{r.Store}
	c.Services.OpenTypes = []string{LicenceType}
}

// Close waits for the open calls.
func (r *Resolver) Close() { r.server.Close() }

// ListResolvers grants the starts, publishes the patterns, and waits until every node has all
// lists. A province may have one resolver.
func (f *Federation) ListResolvers(ctx context.Context, all ...*Resolver) error {
	f.NextNational(func(l *national.List) {
		for _, r := range all {
			i := slices.IndexFunc(l.Provinces, func(p national.Province) bool { return p.Code == r.Province })
			l.Provinces[i].CodeStarts = []pattern.Grant{{Start: r.Pattern.Start, Kind: r.Pattern.Kind}}
		}
	})

	if err := f.PublishNational(ctx); err != nil {
		return err
	}

	for _, r := range all {
		l := f.Provinces[r.Province].DraftList()
		l.Codes = []pattern.Pattern{r.Pattern}
		if err := f.Publish(ctx, l); err != nil {
			return err
		}
	}

	return localnet.Parallel(f.Nodes(), func(n *Node) error { return f.WaitLists(ctx, n) })
}
