package sharing

import (
	"context"
	"crypto/rand"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/node/query/queries"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/node/verify"
	"github.com/hutong-project/hutong/trust"
)

// Tokens identifies clients; see session.Manager.Direct.
type Tokens interface {
	Direct(token string) (access.Principal, error)
}

// FeatureConfig names the other features that sharing uses.
type FeatureConfig struct {
	Queries  *queries.Service
	Verifier *verify.Handler
	Tokens   Tokens
}

// Feature serves the dialects. It is off without api.sharing.
func Feature(cfg FeatureConfig) feature.Feature {
	var h *Handler
	return feature.Feature{
		Step: "setting up api.sharing",
		Open: func(host *feature.Host) (err error) {
			h, err = open(host, cfg)
			return err
		},
		Routes: func(*route.Shared) []route.Route { return Routes(h, cfg.Verifier) },
	}
}

func open(host *feature.Host, cfg FeatureConfig) (*Handler, error) {
	if host.Config.API.Sharing == nil {
		return nil, feature.ErrOff
	}

	key, err := host.ClusterKey("links")
	if err != nil {
		return nil, err
	}

	h := New(Config{
		Sender:   cfg.Queries,
		Settings: *host.Config.API.Sharing,
		Now:      host.Now,
		Explain:  queries.Explain,
		LinkKey:  [16]byte(key[:]),
		Spend:    clusterLinks{host.Registry}.spend,
		HomeOf:   cfg.Queries.Destination,
		Authenticate: func(token string) (Client, bool) {
			p, err := cfg.Tokens.Direct(token)
			return Client{Name: p.Name, Authority: p.Requester()}, err == nil && p.Requester() != ""
		},
	})

	return h, h.Register(host.Metrics)
}

// clusterLinks notes the used download links in the registry.
type clusterLinks struct{ registry *consensus.Registry }

// spend returns true once for each link in the whole cluster.
func (l clusterLinks) spend(ctx context.Context, link [16]byte, expires trust.Time) (bool, error) {
	err := l.registry.ClaimNote(
		ctx,
		state.NoteKey{Space: state.SpaceSpentCodes, ExpiresAt: expires, Name: link},
		[]byte(rand.Text()),
	)
	if r, ok := trust.AsRefusal(err); ok && r.Code == state.Conflict {
		return false, nil
	}

	return err == nil, err
}
