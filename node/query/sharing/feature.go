package sharing

import (
	"context"
	"crypto/rand"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/query/queries"
	queryrefusal "github.com/hutong-project/hutong/node/query/queries/refusal"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/node/verify"
	"github.com/hutong-project/hutong/trust"
)

// Authenticator identifies clients; see session.Manager.AuthenticateAPIClient.
type Authenticator interface {
	AuthenticateAPIClient(token string) (access.Principal, error)
}

// FeatureConfig holds the other features that sharing depends on.
type FeatureConfig struct {
	Queries  *queries.Service
	Verifier *verify.Handler
	Tokens   Authenticator
}

// Feature returns a feature that serves the dialects. It is disabled unless api.sharing is
// configured.
func Feature(cfg FeatureConfig) feature.Feature {
	var h *Handler
	return feature.Feature{
		Step: "setting up api.sharing",
		Open: func(host *feature.Host) (err error) {
			h, err = newHandlerForHost(host, cfg)
			return err
		},
		Routes: func(*route.Shared) []route.Route { return Routes(h, cfg.Verifier) },
	}
}

func newHandlerForHost(host *feature.Host, cfg FeatureConfig) (*Handler, error) {
	if host.Config.API.Sharing == nil {
		return nil, feature.ErrDisabled
	}

	key, err := host.DeriveClusterKey("links")
	if err != nil {
		return nil, err
	}

	handler := New(Config{
		Sender:        cfg.Queries,
		LocalProvince: host.Config.ProvinceCode(),
		Settings:      *host.Config.API.Sharing,
		Now:           host.Now,
		Explain:       queryrefusal.Explain,
		LinkKey:       [16]byte(key[:]),
		SpentLinks:    clusterSpentLinks{host.PublishedRegistry},
		HomeOf:        cfg.Queries.Destination,
		LiveSettings:  func() *config.Sharing { return host.Settings.Config().API.Sharing },
		Authenticate: func(token string) (Client, bool) {
			p, err := cfg.Tokens.AuthenticateAPIClient(token)
			return Client{Name: p.Name, Authority: p.RequesterCode()}, err == nil && p.RequesterCode() != ""
		},
	})

	return handler, handler.RegisterMetrics(host.Metrics)
}

// clusterSpentLinks records used download links in the registry.
type clusterSpentLinks struct{ registry feature.PublishedRegistry }

func spentLinkKey(linkID [16]byte, expiresAt trust.Time) state.TTLKey {
	return state.TTLKey{Space: state.NamespaceSpentCodes, ExpiresAt: expiresAt, Name: linkID}
}

// IsSpent implements SpentLinks. It fails if the cluster has no leader, in which case Spend would
// fail too.
func (l clusterSpentLinks) IsSpent(ctx context.Context, linkID [16]byte, expiresAt trust.Time) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, route.ProposeTimeout)
	defer cancel()

	if err := l.registry.Linearize(ctx); err != nil {
		return false, err
	}

	var marker []byte
	err := l.registry.ReadStore(func(r store.Reader) (err error) {
		marker, err = state.LoadTTLValue(r, spentLinkKey(linkID, expiresAt))
		return err
	})

	return marker != nil, err
}

// Spend implements SpentLinks.
func (l clusterSpentLinks) Spend(ctx context.Context, linkID [16]byte, expiresAt trust.Time) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, route.ProposeTimeout)
	defer cancel()

	err := l.registry.ClaimTTLKey(ctx, spentLinkKey(linkID, expiresAt), []byte(rand.Text()))
	if r, ok := trust.AsRefusal(err); ok && r.Code == state.Conflict {
		return false, nil
	}

	return err == nil, err
}
