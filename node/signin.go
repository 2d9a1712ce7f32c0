package node

import (
	"context"
	"errors"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/hutong-project/hutong/node/base/delay"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/access/login"
	"github.com/hutong-project/hutong/node/security/access/openid"
	"github.com/hutong-project/hutong/node/security/access/session"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/server"
	"github.com/hutong-project/hutong/node/server/feature"
)

// clusterKey derives a key from the cluster secret.
func (s *startup) clusterKey(purpose string) (session.Key, error) {
	return s.keys.secret.DeriveKey("hutong/v1/" + purpose + "/" + s.cfg.Province)
}

func (s *startup) sessionsFeature() feature.Feature {
	return feature.Feature{
		Step: "setting up sessions", Open: opening(s.openSessions), Run: s.repeatSignOuts,
		Calls: []feature.Call{feature.Serve(callSignOut, s.cluster.serveSignOut), feature.Serve(callNonce, s.cluster.serveNonce)},
	}
}

func (s *startup) openSessions() error {
	key, err := s.clusterKey("session")
	if err != nil {
		return err
	}
	c := session.Config{Key: key, Tokens: s.server.Tokens, File: filepath.Join(s.cfg.DataDir, "sign-outs.json"), Announce: s.exchangeSignOuts, Clock: s.clock}
	if o := s.cfg.API.OIDC; o != nil {
		provider, err := readOIDC(s.cfg, s.server.Guard)
		if err != nil {
			return err
		}
		if provider.Key, err = s.clusterKey("oidc"); err != nil {
			return err
		}
		provider.Clock = s.clock
		s.oidc, c.Grants = openid.New(provider), o.Roles
	}
	s.cluster.sessions = session.New(c)
	s.cluster.nonces, s.cluster.clock = login.NewNonces(s.cfg.Node), s.clock
	return s.cluster.sessions.Load()
}

// signOutInterval bounds how long a node that missed a sign-out stays ignorant once it can reach a node that has it.
const signOutInterval = 10 * time.Second

// repeatSignOuts exchanges sign-outs at the start and then regularly, until ctx ends.
func (n *Node) repeatSignOuts(ctx context.Context) error {
	for {
		n.exchangeSignOuts(ctx)
		if delay.Sleep(ctx, signOutInterval) != nil {
			return nil
		}
	}
}

// exchangeSignOuts gives the other members all sign-outs and records theirs. It needs no leader, and waits for at most the time of one call.
func (n *Node) exchangeSignOuts(ctx context.Context) {
	var group sync.WaitGroup
	sessions := n.cluster.sessions
	for _, id := range n.cluster.Others() {
		group.Go(func() {
			theirs, _ := feature.Ask[session.SignOuts](ctx, n.cluster.Members, id, callSignOut, sessions.SignOuts()) // the next exchange tries again
			if err := sessions.Record(theirs); err != nil {
				n.log.Warn("storing sign-outs", "error", err)
			}
		})
	}
	group.Wait()
}

func (c *cluster) serveSignOut(_ context.Context, theirs session.SignOuts) (session.SignOuts, error) {
	err := c.sessions.Record(theirs)
	return c.sessions.SignOuts(), err
}

// readOIDC reads the files that api.oidc names. The result lacks Key and Clock.
func readOIDC(cfg *config.Config, guard keyfile.Guard) (c openid.Config, err error) {
	o := cfg.API.OIDC
	c = openid.Config{Issuer: o.Issuer, ClientID: o.ClientID, RedirectURL: o.RedirectURL, Scopes: o.Scopes, NameClaim: o.NameClaim, GroupsClaim: o.GroupsClaim}
	if o.ClientSecretFile != "" {
		secret, err := keyfile.LoadSecret(o.ClientSecretFile, guard)
		if err != nil {
			return c, err
		}
		c.ClientSecret = strings.TrimSpace(string(secret))
	}
	c.Roots, err = readRoots(cfg, "api.oidc.ca", o.CA)
	return c, err
}

// checkSignIn reads the files of api.oidc and api.tls, and creates none.
func checkSignIn(cfg *config.Config, guard keyfile.Guard) error {
	var oidcErr error
	if cfg.API.OIDC != nil {
		_, oidcErr = readOIDC(cfg, guard)
	}
	return errors.Join(oidcErr, server.CheckHTTPS(cfg, guard))
}
