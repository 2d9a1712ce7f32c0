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
	callSignOut    = "sign-out"
	callSpendNonce = "nonce"
)

// signOutSyncInterval bounds how long a node that missed a sign-out takes to learn of it, once it
// can reach a node that has the sign-out.
const signOutSyncInterval = 10 * time.Second

// SignInService identifies the callers of a node by means other than a token: sessions, OpenID
// Connect and signed requests. The zero value is ready for Feature.
type SignInService struct {
	*session.Manager
	host   *feature.Host
	oidc   *openid.Client // nil without api.oidc
	nonces *login.NonceStore
}

// Feature opens s, and exchanges sign-outs with the other nodes. It is opened before the registry,
// which uses s to check forwarded sessions.
func (s *SignInService) Feature() feature.Feature {
	return feature.Feature{
		Step: "setting up sessions",
		Open: s.open,
		Calls: []feature.CallHandler{
			feature.NewCallHandler(callSignOut, s.handleSignOutExchange),
			feature.NewCallHandler(callSpendNonce, s.handleSpendNonce),
		},
		Run: func(ctx context.Context) error {
			return feature.Poll(ctx, signOutSyncInterval, func(ctx context.Context) bool {
				s.exchangeSignOuts(ctx)
				return true
			})
		},
	}
}

func (s *SignInService) open(host *feature.Host) error {
	ticketKey, err := host.DeriveClusterKey("session")
	if err != nil {
		return err
	}

	sessionCfg := session.Config{
		TicketKey:         ticketKey,
		Tokens:            host.Tokens,
		SignOutFile:       filepath.Join(host.Config.DataDir, "sign-outs.json"),
		BroadcastSignOuts: s.exchangeSignOuts,
		Clock:             host.Clock,
	}
	if oidcSettings := host.Config.API.OIDC; oidcSettings != nil {
		oidcCfg, err := readOIDCConfig(host.Config, host.Protector)
		if err != nil {
			return err
		}

		if oidcCfg.CookieKey, err = host.DeriveClusterKey("oidc"); err != nil {
			return err
		}

		oidcCfg.Clock = host.Clock
		s.oidc = openid.New(oidcCfg)
		sessionCfg.RoleBindings = oidcSettings.Roles
	}

	s.Manager = session.New(sessionCfg)
	s.host = host
	s.nonces = login.NewNonceStore(host.Config.Node)
	return s.LoadSignOuts()
}

// ConfigureHTTP adds the sign-in methods to the settings of the HTTP interface.
func (s *SignInService) ConfigureHTTP(cfg *httpapi.Config) {
	lookupKey := func(certDigest trust.Digest) (*sm2sig.PublicKey, error) {
		p, err := s.host.Tokens.ByCertificate(certDigest)
		if err != nil {
			return nil, err
		}

		return p.EnrolledCertificate().SM2Key(), nil
	}

	cfg.Sessions = s.Manager
	cfg.OIDC = s.oidc
	cfg.Challenge = s.nonces.Challenge()
	cfg.SignatureVerifier = login.NewVerifier(login.Config{
		Audience:   s.host.Config.ProvinceCode(),
		LookupKey:  lookupKey,
		SpendNonce: s.spendNonce,
		Clock:      s.host.Clock,
	})
}

// exchangeSignOuts gives the other members all sign-outs and records theirs. It needs no leader,
// and waits for at most the duration of one call.
func (s *SignInService) exchangeSignOuts(ctx context.Context) {
	// A failed call is ignored, because the next exchange tries again.
	feature.CallAllMembers(
		ctx,
		s.host.Members,
		callSignOut,
		s.SignOuts(),
		func(_ string, remoteSignOuts session.SignOuts, _ error) {
			if err := s.RecordSignOuts(remoteSignOuts); err != nil {
				s.host.Log.Warn("storing sign-outs", "error", err)
			}
		},
	)
}

func (s *SignInService) handleSignOutExchange(
	_ context.Context,
	remoteSignOuts session.SignOuts,
) (session.SignOuts, error) {
	err := s.RecordSignOuts(remoteSignOuts)
	return s.SignOuts(), err
}

// spendNonce spends a nonce on the node that issued its challenge.
func (s *SignInService) spendNonce(ctx context.Context, nonce login.Nonce) error {
	if !slices.Contains(s.host.Members.OtherMembers(), nonce.NodeID()) {
		return s.nonces.Spend(nonce, s.host.Clock())
	}

	_, err := feature.CallMember[bool](ctx, s.host.Members, nonce.NodeID(), callSpendNonce, nonce)
	refusal, isRefusal := trust.AsRefusal(err)
	passedOnCodes := []trust.RefusalCode{api.CodeReplayed, api.CodeWrongTime, api.CodeLoginLimited}
	if err == nil || (isRefusal && slices.Contains(passedOnCodes, refusal.Code)) {
		return err
	}

	return login.ErrStaleChallenge
}

func (s *SignInService) handleSpendNonce(_ context.Context, nonce login.Nonce) (bool, error) {
	return true, s.nonces.Spend(nonce, s.host.Clock())
}

// readOIDCConfig reads the files that api.oidc names. CookieKey and Clock are not set in the
// result.
func readOIDCConfig(cfg *config.Config, protector keyfile.Protector) (oidcCfg openid.Config, err error) {
	settings := cfg.API.OIDC
	oidcCfg = openid.Config{
		Issuer:      settings.Issuer,
		ClientID:    settings.ClientID,
		RedirectURL: settings.RedirectURL,
		Scopes:      settings.Scopes,
		NameClaim:   settings.NameClaim,
		GroupsClaim: settings.GroupsClaim,
	}
	if settings.ClientSecretFile != "" {
		secret, err := keyfile.LoadSecret(settings.ClientSecretFile, protector)
		if err != nil {
			return oidcCfg, err
		}

		oidcCfg.ClientSecret = strings.TrimSpace(string(secret))
	}

	oidcCfg.Roots, err = cfg.ReadRoots("oidc-ca.pem", settings.CAFile)
	return oidcCfg, err
}

// CheckSignIn checks that the files for api.oidc and HTTPS can be loaded. It does not create any
// files.
func CheckSignIn(cfg *config.Config, protector keyfile.Protector) error {
	var oidcErr error
	if cfg.API.OIDC != nil {
		_, oidcErr = readOIDCConfig(cfg, protector)
	}

	return errors.Join(oidcErr, CheckHTTPS(cfg, protector))
}

// LoginCertificateDeadlines returns the expiry of the enrolled sign-in certificate that expires
// first, if any.
func (s *Server) LoginCertificateDeadlines() (earliest []expiry.Deadline) {
	for _, principal := range s.Settings.Current().Access {
		certificate := principal.EnrolledCertificate()
		if certificate != nil && (earliest == nil || certificate.NotAfter < earliest[0].ExpiresAt) {
			earliest = []expiry.Deadline{expiry.LoginDeadline(s.Config.ProvinceCode(), certificate)}
		}
	}

	return earliest
}
