package queries

import (
	"cmp"
	"context"
	"runtime"

	"github.com/hutong-project/hutong/node/security/access/limit"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/copies"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A copyChecker checks the files that a store or a home province returns.
type copyChecker struct {
	cfg       *Config
	semaphore chan struct{} // bounds the memory used by decompressed files
}

func newCopyChecker(cfg *Config) copyChecker {
	return copyChecker{cfg, make(chan struct{}, limit.MaxConcurrentFiles(runtime.GOMAXPROCS(0)))}
}

func (c copyChecker) check(ctx context.Context, q *query.Query, file []byte) (err error) {
	select {
	case c.semaphore <- struct{}{}:
		defer func() { <-c.semaphore }()
	case <-ctx.Done():
		return errUnavailable
	}

	input := verdict.Input{
		Now:         c.cfg.Now(),
		SubjectKeys: c.cfg.SubjectKeys,
		Budget:      budget.New(verdict.MaxWork, ctx.Done()),
	}
	c.cfg.Registry.Read(func(v *registry.View, s registry.StatusReader) { err = copies.Check(v, s, q, file, input) })
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return errUnavailable
	}

	c.cfg.Logger.Warn("refused a copy", "home", q.Home, "error", err)
	return errBadCopy
}

// withResolvedIdentifier returns q with its local name replaced by the identifier given in the
// answer, because a copy carries only the identifier.
func withResolvedIdentifier(q query.Query, a *query.Answer) *query.Query {
	if requestedName, _ := identifier.ParseName(q.Identifier); requestedName.LocalNumber() != "" && len(a.Found) == 1 {
		l, _, err := identifier.ParseLicence(a.Found[0].Identifier)
		if err == nil && l.Type == requestedName.Type && l.Issuer == cmp.Or(requestedName.Issuer, l.Issuer) {
			q.Identifier = l.Text()
		}
	}

	return &q
}
