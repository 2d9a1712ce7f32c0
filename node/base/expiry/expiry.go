// Package expiry warns operators before signed data or a certificate that a node depends on expires.
//
// The national list, a province's trust list, its signed head and the node's certificates all have
// a limited lifetime, and most are renewed by a person. A Deadline describes one such item and what
// renews it. It is due in the last third of its lifetime. Watch logs each due item once a day, and
// Collector exports the expiry times to Prometheus. The package renews nothing itself.
package expiry

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// A Kind is a type of expiring item. It is the metric label `what`.
type Kind string

// The kinds.
const (
	NationalList       Kind = "national-list"
	TrustList          Kind = "trust-list"
	Head               Kind = "head"
	Anchor             Kind = "anchor"
	ClusterCertificate Kind = "cluster-certificate"
	ClusterCA          Kind = "cluster-ca"
	APICertificate     Kind = "api-certificate"
	TLCPCertificate    Kind = "tlcp-certificate"
	LoginCertificate   Kind = "login-certificate"
	Holidays           Kind = "holidays"
)

// A Deadline is the expiry of one item.
type Deadline struct {
	Kind     Kind
	Province trust.Province // the owner; empty for the national list
	Name     string         // for people, such as "trust list 12 of 310000"
	From     trust.Time     // start of its lifetime
	Until    trust.Time
	Remedy   string // how to renew it
}

// Due reports whether at most a third of the lifetime remains.
func (d *Deadline) Due(now trust.Time) bool { return now >= d.Until-(d.Until-d.From)/3 }

// Text describes the deadline. It includes the remedy once the item is due.
func (d *Deadline) Text(now trust.Time) string {
	switch {
	case now >= d.Until:
		return fmt.Sprintf("%s expired at %s; %s", d.Name, d.Until, d.Remedy)
	case d.Due(now):
		return fmt.Sprintf("%s expires at %s, in %s; %s", d.Name, d.Until, left(d.Until-now), d.Remedy)
	}

	return fmt.Sprintf("%s until %s", d.Name, d.Until)
}

func left(seconds trust.Time) string {
	const day = 24 * 60 * 60
	if seconds >= 2*day {
		return fmt.Sprintf("%d days", seconds/day)
	}

	return (time.Duration(seconds) * time.Second).String()
}

// Of returns the deadline of the national list and, for the own province, those of the head, the
// trust list and the first authority to expire. Other provinces monitor their own.
func Of(v *registry.View, now trust.Time) []Deadline {
	if v.National == nil {
		return nil
	}

	n := &v.National.List
	all := []Deadline{{
		Kind:   NationalList,
		Name:   fmt.Sprintf("national list %d", n.Sequence),
		From:   n.Issued,
		Until:  n.NextUpdate,
		Remedy: "the coordinator signs the next one (`hutong national sign`)",
	}}
	p := v.Provinces[v.LocalProvince]
	if p == nil || p.Entry == nil || p.Entry.Status != national.Admitted {
		return all
	}

	if h := p.Head; h != nil {
		maxAge := trust.Time(p.Entry.EffectiveClocks(n.Policy).MaxHeadAge)
		all = append(all, Deadline{
			Kind:     Head,
			Province: p.Code,
			Name:     fmt.Sprintf("head %d of %s", h.Head.Sequence, p.Code),
			From:     h.Head.Issued,
			Until:    h.Head.Issued + maxAge,
			Remedy:   "the cluster signs none: see `/readyz?verbose` and the leader's log",
		})
	}

	if l := p.List; l != nil {
		all = append(all, Deadline{
			Kind:     TrustList,
			Province: p.Code,
			Name:     fmt.Sprintf("trust list %d of %s", l.Number, p.Code),
			From:     l.Issued,
			Until:    l.NextUpdate,
			Remedy:   "without a new one every credential of the province becomes indeterminate everywhere: `hutong province publish`",
		})
		if first := firstAnchor(l, now); first != nil {
			all = append(all, *first)
		}
	}

	return all
}

// reportExpiredFor is how long an expired authority is reported, in seconds. After that the expiry
// is assumed to be intended.
const reportExpiredFor = 30 * 24 * 60 * 60

// firstAnchor returns the deadline of the authority whose newest certificate expires first, or nil.
func firstAnchor(l *list.Indexed, now trust.Time) *Deadline {
	signers := list.RoleIssuer.Flag() | list.RoleCopyMaker.Flag()
	a := list.FindFirst(l.SelectByFlags(signers).ExpiringBetween(now-reportExpiredFor, math.MaxInt64), func(a *list.AcceptedAnchor) bool {
		succeeds := func(next *list.AcceptedAnchor) bool { // a copy maker does not succeed an issuer
			return onDuty(next) &&
				next.Authority == a.Authority &&
				next.HasRole(list.RoleCopyMaker) == a.HasRole(list.RoleCopyMaker)
		}

		return onDuty(a) &&
			list.FindFirst(
				l.Select(list.ByAuthority(a.Authority)).WithFlags(signers).ExpiringBetween(a.ExpiresAt()+1, math.MaxInt64),
				succeeds,
			) == nil
	})
	if a == nil {
		return nil
	}

	return ofAnchor(a)
}

func onDuty(a *list.AcceptedAnchor) bool { return a.Status == list.Granted && a.MayIssueAny() }

// OfAuthority returns the deadline of the certificate under which an authority can issue longest,
// or nil if it has none.
func OfAuthority(l *list.Indexed, authority string) (last *Deadline) {
	for a := range l.Select(list.ByAuthority(authority)).WithFlags(list.RoleIssuer.Flag()).ExpiringBetween(0, math.MaxInt64) {
		if a.Authority == authority && onDuty(a) {
			last = ofAnchor(a)
		}
	}

	return last
}

func ofAnchor(a *list.AcceptedAnchor) *Deadline {
	first := slices.MinFunc(a.Path, func(a, b *certs.Certificate) int { return cmp.Compare(a.NotAfter, b.NotAfter) })
	return &Deadline{
		Kind:     Anchor,
		Province: a.Province,
		Name:     fmt.Sprintf("certificate of anchor %s of %s", a.ID, a.Province),
		From:     first.NotBefore,
		Until:    first.NotAfter,
		Remedy:   "list the renewed certificate (`hutong province anchor import --renews`), or the authority asks for a new anchor (`hutong issuer init`, `hutong province anchor import`)",
	}
}

// OfLogin returns the deadline of a certificate with which a person or a program signs in at a
// province. It does not name the holder, because a node reports its deadlines without a token.
func OfLogin(province trust.Province, certificate *certs.Certificate) Deadline {
	return Deadline{
		Kind:     LoginCertificate,
		Province: province,
		Name:     fmt.Sprintf("a sign-in certificate for %s", province),
		From:     certificate.NotBefore,
		Until:    certificate.NotAfter,
		Remedy:   "create a new one with `hutong keys request`; the operator enrols it and removes the old entry (`hutong province access list`)",
	}
}
