package server

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/base/expiry"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/access/login"
	"github.com/hutong-project/hutong/node/security/access/openid"
	"github.com/hutong-project/hutong/node/security/access/session"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/node/server/httpapi"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

// The calls between the nodes.
const (
	callSignOut = "sign-out"
	callNonce   = "nonce"
)

// signOutInterval bounds how long a node that missed a sign-out stays ignorant once it can reach a
// node that has it.
const signOutInterval = 10 * time.Second

// SignIn identifies the callers of a node by more than a token: by sessions, OpenID Connect and
// signed requests. The zero value is ready for Feature.
type SignIn struct {
	*session.Manager
	host   *feature.Host
	oidc   *openid.Client // nil without api.oidc
	nonces *login.Nonces
}

// Feature opens s, and exchanges sign-outs with the other nodes. It opens before the registry,
// which checks forwarded sessions with it.
func (s *SignIn) Feature() feature.Feature {
	return feature.Feature{
		Step:  "setting up sessions",
		Open:  s.open,
		Calls: []feature.Call{feature.Serve(callSignOut, s.serveSignOut), feature.Serve(callNonce, s.serveNonce)},
		Run: func(ctx context.Context) error {
			return feature.Poll(ctx, signOutInterval, func(ctx context.Context) bool {
				s.exchangeSignOuts(ctx)
				return true
			})
		},
	}
}

func (s *SignIn) open(h *feature.Host) error {
	key, err := h.ClusterKey("session")
	if err != nil {
		return err
	}

	c := session.Config{
		TicketKey:         key,
		Tokens:            h.Tokens,
		SignOutFile:       filepath.Join(h.Config.DataDir, "sign-outs.json"),
		BroadcastSignOuts: s.exchangeSignOuts,
		Clock:             h.Clock,
	}
	if o := h.Config.API.OIDC; o != nil {
		provider, err := readOIDC(h.Config, h.Protector)
		if err != nil {
			return err
		}

		if provider.CookieKey, err = h.ClusterKey("oidc"); err != nil {
			return err
		}

		provider.Clock = h.Clock
		s.oidc = openid.New(provider)
		c.Grants = o.Roles
	}

	s.Manager = session.New(c)
	s.host = h
	s.nonces = login.NewNonces(h.Config.Node)
	return s.LoadSignOuts()
}

// Complete adds the ways to sign in to the settings of the HTTP interface.
func (s *SignIn) Complete(c *httpapi.Config) {
	key := func(certificate trust.Digest) (*sm2sig.PublicKey, error) {
		p, err := s.host.Tokens.ByCertificate(certificate)
		if err != nil {
			return nil, err
		}

		return p.EnrolledCertificate().SM2Key(), nil
	}

	c.Sessions = s.Manager
	c.OIDC = s.oidc
	c.Challenge = s.nonces.Challenge()
	c.Signatures = login.NewVerifier(login.Config{
		Audience:   s.host.Config.ProvinceCode(),
		LookupKey:  key,
		SpendNonce: s.spendNonce,
		Clock:      s.host.Clock,
	})
}

// exchangeSignOuts gives the other members all sign-outs and records theirs. It needs no leader,
// and waits for at most the time of one call.
func (s *SignIn) exchangeSignOuts(ctx context.Context) {
	// the next exchange tries again
	feature.AskAll(ctx, s.host.Members, callSignOut, s.SignOuts(), func(_ string, theirs session.SignOuts, _ error) {
		if err := s.RecordSignOuts(theirs); err != nil {
			s.host.Log.Warn("storing sign-outs", "error", err)
		}
	})
}

func (s *SignIn) serveSignOut(_ context.Context, theirs session.SignOuts) (session.SignOuts, error) {
	err := s.RecordSignOuts(theirs)
	return s.SignOuts(), err
}

// spendNonce spends a nonce on the node that issued its challenge.
func (s *SignIn) spendNonce(ctx context.Context, nonce login.Nonce) error {
	if !slices.Contains(s.host.Members.Others(), nonce.NodeID()) {
		return s.nonces.Spend(nonce, s.host.Clock())
	}

	_, err := feature.Ask[bool](ctx, s.host.Members, nonce.NodeID(), callNonce, nonce)
	r, refused := trust.AsRefusal(err)
	if err == nil ||
		(refused && slices.Contains([]trust.RefusalCode{api.Replayed, api.WrongTime, api.LoginLimited}, r.Code)) {
		return err
	}

	return login.ErrStaleChallenge
}

func (s *SignIn) serveNonce(_ context.Context, nonce login.Nonce) (bool, error) {
	return true, s.nonces.Spend(nonce, s.host.Clock())
}

// readOIDC reads the files that api.oidc names. The result lacks Key and Clock.
func readOIDC(cfg *config.Config, protector keyfile.Protector) (c openid.Config, err error) {
	o := cfg.API.OIDC
	c = openid.Config{
		Issuer:      o.Issuer,
		ClientID:    o.ClientID,
		RedirectURL: o.RedirectURL,
		Scopes:      o.Scopes,
		NameClaim:   o.NameClaim,
		GroupsClaim: o.GroupsClaim,
	}
	if o.ClientSecretFile != "" {
		secret, err := keyfile.LoadSecret(o.ClientSecretFile, protector)
		if err != nil {
			return c, err
		}

		c.ClientSecret = strings.TrimSpace(string(secret))
	}

	c.Roots, err = cfg.ReadRoots("oidc-ca.pem", o.CAFile)
	return c, err
}

// CheckSignIn reads the files of api.oidc and HTTPS, and creates none.
func CheckSignIn(cfg *config.Config, protector keyfile.Protector) error {
	var oidcErr error
	if cfg.API.OIDC != nil {
		_, oidcErr = readOIDC(cfg, protector)
	}

	return errors.Join(oidcErr, CheckHTTPS(cfg, protector))
}

// LoginDeadlines returns the expiry of the enrolled sign-in certificate that expires first, if any.
func (s *Server) LoginDeadlines() (first []expiry.Deadline) {
	for _, principal := range s.Settings.Current().Access {
		certificate := principal.EnrolledCertificate()
		if certificate != nil && (first == nil || certificate.NotAfter < first[0].ExpiresAt) {
			first = []expiry.Deadline{expiry.LoginDeadline(s.Config.ProvinceCode(), certificate)}
		}
	}

	return first
}
