package questions

import (
	"context"
	"slices"

	"github.com/hutong-project/hutong/node/query/adapter"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// The values of ask.Answer.Status.
const (
	active      = "active"
	notYetValid = "not-yet-valid"
	suspended   = "suspended"
	expired     = "expired"
	revoked     = "revoked"
	unknown     = "unknown"
)

func isBarred(status string) bool {
	return status == notYetValid || status == suspended || status == expired || status == revoked
}

// A logged is a credential as the status log knows it.
type logged struct {
	identifier.Name                 // its identifier, if that is known
	subjects        []trust.Subject // the first subject of each of its known names
	status          string          // empty without an event
	fresh           bool            // the log is recent enough to exclude a revocation

	record  *adapter.Licence // nil unless an adapter has returned it
	lacking error            // why the adapter has not
}

func (c logged) barred() bool { return isBarred(c.status) }

// over combines the log's status with the store's. The result is "active" only if neither contradicts it.
func (c logged) over(stored string) string {
	switch {
	case c.barred():
		return c.status
	case c.status == unknown && !isBarred(stored):
		return unknown
	case c.status == active && (stored == suspended || stored == revoked): // one of the two is outdated
		return unknown
	case isBarred(stored):
		return stored
	case stored == active && c.fresh:
		return active
	}
	return unknown
}

// concern looks up a credential in the status log and adds it to the concerns.
func (in *inquiry) concern(ctx context.Context, id string) (err error) {
	var c logged
	in.cfg.Registry.Read(func(v *registry.View, log registry.StatusReader) { c, err = in.cfg.lookUp(ctx, v, log, id) })
	if err == nil {
		in.concerns = append(in.concerns, c)
	}
	return err
}

// lookUpRecord looks up a checked record under each of its names. The gravest status counts, so no name escapes an event about the other.
func (in *inquiry) lookUpRecord(ctx context.Context, l *adapter.Licence) (c logged, err error) {
	gravity := []string{"", active, unknown, notYetValid, suspended, expired, revoked}
	in.cfg.Registry.Read(func(v *registry.View, log registry.StatusReader) {
		names := l.Names()
		if c, err = in.cfg.lookUp(ctx, v, log, names[0]); err != nil || len(names) == 1 {
			return
		}
		var local logged
		local, err = in.cfg.lookUp(ctx, v, log, names[1])
		c.subjects, c.fresh = slices.Concat(c.subjects, local.subjects), c.fresh && local.fresh
		if slices.Index(gravity, local.status) > slices.Index(gravity, c.status) {
			c.status = local.status
		}
	})
	c.record = l
	return c, err
}

func (c *Config) lookUp(ctx context.Context, v *registry.View, store registry.StatusReader, id string) (found logged, err error) {
	if found.Name, err = identifier.ParseName(id); err != nil {
		return found, errIdentifier
	}
	log, err := v.Log(store, c.Own, c.Now(), budget.New(budget.Second, ctx.Done()))
	p := log.Province
	if err != nil || !p.Counts() {
		return found, errUnavailable
	}
	authority := found.Issuer
	if !p.HasAuthority(authority) {
		if belongsElsewhere(v, id, c.Own) {
			return found, errWrongHome
		}
		authority = "" // some identifiers have a region code in place of the issuer
	}
	subjects, err := c.subjects(p, id)
	if err != nil {
		return found, err
	}
	entries, err := log.Events(authority, statuslog.KindCredential, subjects...)
	found.subjects, found.status, found.fresh = subjects[:1], statusOf(statuslog.Fold(entries, log.Now), log.Now), log.Current(authority)
	if authority == "" && (log.Life(found.Issuer).Silent || silentIssuer(&log, found.Type)) { // a promise outlasts refused anchors
		found.fresh = false
	}
	if number := found.LocalNumber(); number != "" && authority != "" && err == nil && !found.barred() {
		// A file that carries the number is revoked under the number alone. Another type may have the same number, so that only leaves doubt.
		bare, _ := p.Subjects(c.SubjectKeys, number)
		var more []statuslog.Entry
		if more, err = log.Events(authority, statuslog.KindCredential, bare...); isBarred(statusOf(statuslog.Fold(more, log.Now), log.Now)) {
			found.status = unknown
		}
	}
	if authority == "" && len(entries) > 0 && !fromSoleIssuer(p, found.Type, entries) {
		found.status = unknown
	}
	return found, err
}

// silentIssuer reports whether an authority that may issue the type is silent.
func silentIssuer(log *registry.Log, credentialType string) bool {
	return slices.ContainsFunc(log.Silent(), func(authority string) bool {
		issues := func(a *list.Anchored) bool { return a.Authority == authority && a.IssuesType(credentialType) }
		return list.First(log.Province.List.Select(list.ByAuthority(authority)).Anchors(), issues) != nil
	})
}

// fromSoleIssuer reports whether all entries are from the only authority that may issue the type. Any authority can log any subject.
func fromSoleIssuer(p *registry.Province, credentialType string, entries []statuslog.Entry) bool {
	author, granted := entries[0].Authority, false
	for a := range p.List.Select(list.ByType(credentialType)).Anchors() {
		if a.IssuesType(credentialType) {
			if granted = a.Authority == author; !granted {
				return false
			}
		}
	}
	return granted && !slices.ContainsFunc(entries, func(e statuslog.Entry) bool { return e.Authority != author })
}

// subjects returns at least one subject. Without a subject key a credential can have neither a status nor a record of use.
func (c *Config) subjects(p *registry.Province, id string) ([]trust.Subject, error) {
	all, missing := p.Subjects(c.SubjectKeys, id)
	switch {
	case missing > 0:
		return nil, errUnavailable
	case len(all) == 0:
		return nil, errNoSubjectKey
	}
	return all, nil
}

func statusOf(s statuslog.State, now trust.Time) string {
	switch s.Status {
	case 0:
		return ""
	case statuslog.StatusValid:
		if !s.Expires.IsZero() && s.Expires < now {
			return expired
		}
		return active
	case statuslog.StatusNotActive:
		return notYetValid
	case statuslog.StatusSuspended:
		return suspended
	case statuslog.StatusLapsed:
		return expired
	case statuslog.StatusRescinded, statuslog.StatusCancelled, statuslog.StatusRevoked, statuslog.StatusSuperseded:
		return revoked
	}
	return unknown // a transfer depends on another province's log
}
