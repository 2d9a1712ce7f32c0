package node

import (
	"context"
	"slices"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/security/access/login"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

func (s *startup) signedRequests() *login.Verifier {
	tokens := s.server.Tokens
	key := func(certificate trust.Digest) (*sm2sig.PublicKey, error) {
		p, err := tokens.ByCertificate(certificate)
		if err != nil {
			return nil, err
		}
		return p.Enrolled().SM2Key(), nil
	}
	return login.NewVerifier(login.Config{Audience: s.cfg.Code(), Key: key, Spend: s.cluster.spendNonce, Clock: s.clock})
}

// spendNonce spends a nonce on the node that issued its challenge.
func (c *cluster) spendNonce(ctx context.Context, nonce login.Nonce) error {
	if !slices.Contains(c.Others(), nonce.Node()) {
		return c.nonces.Spend(nonce, c.clock())
	}
	_, err := feature.Ask[bool](ctx, c.Members, nonce.Node(), callNonce, nonce)
	if r, refused := trust.AsRefusal(err); err == nil || refused && slices.Contains([]trust.RefusalCode{api.Replayed, api.WrongTime, api.LoginLimited}, r.Code) {
		return err
	}
	return login.ErrStale
}

func (c *cluster) serveNonce(_ context.Context, nonce login.Nonce) (bool, error) {
	return true, c.nonces.Spend(nonce, c.clock())
}
