package connector

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"time"

	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/signedranges"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// An authority is what the node says about the token's authority under one trust list. It is immutable.
type authority struct {
	api.AuthorityProfile
	province trust.Province
	list     trust.Digest
	anchors  []list.Anchor
	listed   map[string]bool         // the codes of the province's authorities
	types    map[string]bool         // the codes of the credential types that its anchors may issue
	keys     []*statuslog.SubjectKey // the current one first
	files    *signedranges.Reader
}

// retryTimeout is how long one request is repeated while the node responds with 429 or 503.
const retryTimeout = 5 * time.Minute

// ask repeats a request while the node is busy or not ready. Every request of the connector is safe
// to repeat.
func ask[T any](ctx context.Context, c *Connector, send func() (T, error)) (T, error) {
	for start, first := time.Now(), true; ; first = false {
		out, err := send()
		p, refused := errors.AsType[*client.ProblemError](err)
		busy := refused && (p.Status == http.StatusTooManyRequests || p.Status == http.StatusServiceUnavailable)
		if !busy || time.Since(start) > retryTimeout {
			return out, err
		}

		if first {
			c.cfg.Log.Info("waiting for the node", "error", err)
		}

		if delay.Sleep(ctx, time.Second/2+rand.N(time.Second/2)) != nil {
			return out, err
		}
	}
}

func hasCode[C ~string](err error, code C) bool {
	p, ok := errors.AsType[*client.ProblemError](err)
	return ok && p.Code == string(code)
}

// catchUp brings the copy of the authority's events up to date. It reports whether that changed it.
func (c *Connector) catchUp(ctx context.Context) (news bool, _ error) {
	for {
		page, err := ask(ctx, c, func() (api.OwnBatches, error) {
			return c.cfg.Node.OwnBatches(ctx, c.cfg.Token, c.store.Cursor)
		})
		if err != nil {
			return news, fmt.Errorf("reading the authority's batches: %w", err)
		}

		// After a reset the profile has a new generation, and may lack sources.
		if c.authority == nil || c.authority.list != page.TrustList || page.Reset != "" {
			if err := c.loadAuthority(ctx, page.Province, page.TrustList); err != nil {
				return news, err
			}
		}

		if err := c.storePage(&page); err != nil {
			return news, err
		}

		news = news || page.Reset != "" || len(page.Batches) > 0
		if !page.More {
			return news, nil
		}
	}
}

// storePage stores a page together with its cursor.
func (c *Connector) storePage(page *api.OwnBatches) error {
	if page.Next == c.store.Cursor && page.Reset == "" {
		return nil
	}

	w := c.store.change()
	number := c.store.Number
	if page.Reset != "" {
		if page.Reset != api.ResetStart {
			c.cfg.Log.Warn("the status log has changed its past, and is read again", "cause", page.Reset)
		}

		w.clear(tableLog)
		number = 0
		c.compared = nil
	}

	for i := range page.Batches {
		entries, err := page.Batches[i].Entries()
		if err != nil {
			return err
		}

		// Pebble is faster if the keys ascend.
		slices.SortFunc(entries, func(a, b statuslog.Entry) int { return bytes.Compare(a.Subject[:], b.Subject[:]) })
		for j := range entries {
			if err := w.putEntry(&entries[j]); err != nil {
				return err
			}

			if !entries[j].Void {
				number = max(number, entries[j].Number)
			}

			if mayRestore(&entries[j]) { // the table may imply fewer rows now
				c.compared = nil
			}
		}
	}

	before := c.store.progress
	c.store.Cursor = page.Next
	c.store.Number = number
	err := w.commit(false)
	if err != nil {
		c.store.progress = before
	}

	return err
}

// loadAuthority learns who the authority is under a trust list.
func (c *Connector) loadAuthority(ctx context.Context, province trust.Province, digest trust.Digest) (err error) {
	node := c.cfg.Node
	token := c.cfg.Token
	a := &authority{province: province, list: digest, listed: map[string]bool{}, types: map[string]bool{}}
	a.AuthorityProfile, err = c.profile(ctx)
	if err != nil {
		return err
	}

	raw, err := ask(ctx, c, func() ([]byte, error) {
		return node.Raw(ctx, fmt.Sprintf("/v1/trust-lists/%s?digest=%s", province, digest))
	})
	if err != nil {
		return fmt.Errorf("reading the trust list: %w", err)
	}

	d, err := list.Read(raw)
	if err != nil {
		return err
	}

	a.anchors = d.Anchors
	a.files = signedranges.NewReader(d.Anchors, a.Authority)
	for i := range a.anchors {
		anchor := &a.anchors[i]
		a.listed[anchor.Authority] = true
		if anchor.Authority == a.Authority && anchor.HasRole(list.RoleIssuer) {
			for _, code := range anchor.CredentialTypes {
				a.types[code] = true
			}
		}
	}

	keys, err := ask(ctx, c, func() (api.SubjectKeys, error) { return node.SubjectKeys(ctx, token) })
	if err != nil && !hasCode(err, route.ErrNoSubjectKey.Code) {
		return err
	}

	for _, k := range keys.Keys {
		secret, _ := hex.DecodeString(k.Key) // too short after an error
		key, err := statuslog.ReadSubjectKey(secret)
		if err != nil {
			return err
		}

		a.keys = append(a.keys, key)
	}

	if err := c.checkAuthority(a); err != nil {
		return err
	}

	c.authority = a
	c.store.Authority = string(province) + " " + a.Authority
	return nil
}

func (c *Connector) checkAuthority(a *authority) error {
	switch name := string(a.province) + " " + a.Authority; {
	case c.store.Authority != "" && c.store.Authority != name:
		return fmt.Errorf("%s belongs to the authority %s, and the token to %s", c.cfg.Dir, c.store.Authority, name)
	case !a.listed[a.Authority]:
		return fmt.Errorf("the trust list has no anchor of the authority %s", a.Authority)
	case c.cfg.Signer == nil && !a.Operated:
		return fmt.Errorf("the authority %s signs for itself; name its key directory with --dir", a.Authority)
	}

	return nil
}

// checkInterval returns an error that names the operator's command if the trust list has no
// interval for the authority.
func (a *authority) checkInterval() error {
	if a.Interval != 0 {
		return nil
	}

	// checkAuthority has found one
	i := slices.IndexFunc(a.anchors, func(e list.Anchor) bool { return e.Authority == a.Authority })
	return fmt.Errorf(
		"the trust list has no heartbeat interval for the authority %s, so its licences would stay valid if the connector stopped; "+
			"the province's operator must run `hutong province anchor change %s --interval 15m`, and then `hutong province publish`",
		a.Authority,
		a.anchors[i].ID,
	)
}

// heartbeat states that the log has all that the source had at asOf. The caller must have held
// nothing back.
func (c *Connector) heartbeat(ctx context.Context, asOf time.Time) error {
	s := c.compared.authority.NewHeartbeat(c.cfg.Name, asOf) // its generation was read before the comparison
	s.Batch = c.store.Number
	s.Instance = c.store.Instance
	profile, err := c.pushHeartbeat(ctx, s)
	if err != nil {
		return err
	}

	c.signed = asOf
	if !c.store.TypesChecked { // a type that loses its last row later is no sign of another source
		c.store.TypesChecked = true
		if err := c.store.change().commit(true); err != nil {
			return err
		}
	}

	return c.rememberSources(s.Generation, &profile)
}

// pushHeartbeat returns errLogChanged if the log may have lost changes, or another connector has
// taken over the source.
func (c *Connector) pushHeartbeat(ctx context.Context, s api.IssuerHeartbeat) (api.AuthorityProfile, error) {
	profile, err := ask(ctx, c, func() (api.AuthorityProfile, error) { return c.cfg.PushHeartbeat(ctx, s) })
	if hasCode(err, "conflict") {
		c.authority = nil
		c.compared = nil
		c.signed = time.Time{}
		return profile, errLogChanged
	}

	if err != nil {
		return profile, fmt.Errorf("sending an issuer heartbeat: %w", err)
	}

	return profile, nil
}

// PushHeartbeat sends s to cfg.Node, signed by cfg.Signer if there is one. It returns the profile
// after it. Errors are those of the signer and of [client.Client.PushHeartbeat].
func (cfg *Config) PushHeartbeat(ctx context.Context, s api.IssuerHeartbeat) (api.AuthorityProfile, error) {
	if cfg.Signer == nil {
		return cfg.Node.PushHeartbeat(ctx, cfg.Token, s)
	}

	envelope, err := cfg.Signer.SignHeartbeat(s)
	if err != nil {
		return api.AuthorityProfile{}, err
	}

	return cfg.Node.PushSignedHeartbeat(ctx, cfg.Token, envelope)
}

func (c *Connector) profile(ctx context.Context) (api.AuthorityProfile, error) {
	return ask(ctx, c, func() (api.AuthorityProfile, error) { return c.cfg.Node.Profile(ctx, c.cfg.Token) })
}
