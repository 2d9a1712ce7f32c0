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

// A Resolver simulates the system that resolves a province's own codes. It accepts every code, and
// each code shows a licence of its own.
type Resolver struct {
	Province trust.Province
	Pattern  pattern.Pattern
	// OnResolve is called before each response, possibly concurrently. It returns the licence's
	// local number.
	OnResolve   func(adapter.ResolveRequest) string
	StoreConfig config.Store // set by Start; put it into the configuration of the province's nodes

	server *httptest.Server
}

// Start serves on a network, and writes a token into dir. The caller must call Close.
func (r *Resolver) Start(network *memnet.Network, dir string) error {
	tokenFile := filepath.Join(dir, fmt.Sprintf("resolver-%s.token", r.Province))
	if err := keyfile.WriteNew(tokenFile, []byte("resolver")); err != nil {
		return err
	}

	authority := trusttest.AuthorityCode(r.Province, 1)
	r.server = network.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		var request adapter.ResolveRequest
		if json.NewDecoder(req.Body).Decode(&request) != nil {
			w.WriteHeader(http.StatusBadRequest)
			return
		}

		_ = json.NewEncoder(w).Encode(adapter.Resolution{
			State: adapter.CodeGood,
			Licences: []adapter.Licence{{
				LocalNumber: r.OnResolve(request),
				Authority:   authority,
				Type:        LicenceType,
				Status:      "active",
				Holders:     []query.Holder{{Name: "示例甲"}},
			}},
		})
	}))

	r.server.Start()
	r.StoreConfig = config.Store{
		Dialect:        config.AdapterDialect,
		Address:        r.server.URL,
		Patterns:       []string{r.Pattern.ID},
		AllIdentifiers: true,
		TokenFile:      tokenFile,
	}
	return nil
}

// Configure makes r a node's only store, open to every requester.
func (r *Resolver) Configure(c *config.Config) {
	c.Stores = []config.Store{r.StoreConfig}
	c.Services.OpenTypes = []string{LicenceType}
}

// Close stops the server and waits for the calls in progress.
func (r *Resolver) Close() { r.server.Close() }

// PublishResolvers grants the code prefixes, publishes the patterns, and waits until every node has
// all lists. A province may have one resolver.
func (f *Federation) PublishResolvers(ctx context.Context, resolvers ...*Resolver) error {
	f.NextNational(func(l *national.List) {
		for _, r := range resolvers {
			i := slices.IndexFunc(l.Provinces, func(p national.Province) bool { return p.Code == r.Province })
			l.Provinces[i].CodeStarts = []pattern.Grant{{Start: r.Pattern.Start, Kind: r.Pattern.Kind}}
		}
	})

	if err := f.PublishNational(ctx); err != nil {
		return err
	}

	for _, r := range resolvers {
		l := f.Provinces[r.Province].DraftList()
		l.Codes = []pattern.Pattern{r.Pattern}
		if err := f.Publish(ctx, l); err != nil {
			return err
		}
	}

	return localnet.Parallel(f.Nodes(), func(n *Node) error { return f.WaitForLists(ctx, n) })
}
