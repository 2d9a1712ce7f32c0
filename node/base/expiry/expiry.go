// Package expiry warns operators before signed data or a certificate that a node depends on expires.
//
// The national list, a province's trust list, its signed head and the node's certificates all have
// a limited lifetime, and most are renewed by a person. A Deadline describes one such item and how
// to renew it. It is due for its last 60 days, or the last third of a shorter lifetime. Watch logs
// each due item once a day, and NewCollector exports the expiry times to Prometheus. The package
// renews nothing itself.
package expiry

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/hutong-project/hutong/node/api"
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
	KindNationalList       Kind = "national-list"
	KindTrustList          Kind = "trust-list"
	KindHead               Kind = "head"
	KindAnchor             Kind = "anchor"
	KindClusterCertificate Kind = "cluster-certificate"
	KindClusterCA          Kind = "cluster-ca"
	KindAPICertificate     Kind = "api-certificate"
	KindTLCPCertificate    Kind = "tlcp-certificate"
	KindLoginCertificate   Kind = "login-certificate"
	KindHolidays           Kind = "holidays"
)

// A Deadline is the expiry of one item.
type Deadline struct {
	Kind      Kind
	Province  trust.Province // the owner; empty for the national list
	Name      string         // human-readable, such as "trust list 12 of 310000"
	NotBefore trust.Time     // start of its lifetime
	ExpiresAt trust.Time
	Remedy    string // how to renew it
}

// The time left at which a renewal stops being routine, and at which it becomes urgent.
const (
	WarningPeriod = 21 * 24 * time.Hour // a weekly visit and a holiday of two weeks
	UrgentPeriod  = 3 * 24 * time.Hour  // a long weekend
)

// NeedsRenewal reports whether at most list.ExpiryWarningPeriod remains, and at most a third of the
// lifetime.
func (d *Deadline) NeedsRenewal(now trust.Time) bool {
	return now >= max(d.ExpiresAt.Add(-list.ExpiryWarningPeriod), d.ExpiresAt-(d.ExpiresAt-d.NotBefore)/3)
}

// Level returns the urgency of a renewal that is due.
func Level(expiresAt, now trust.Time) api.Level {
	switch {
	case expiresAt < now.Add(UrgentPeriod):
		return api.LevelUrgent
	case expiresAt < now.Add(WarningPeriod):
		return api.LevelWarning
	}

	return api.LevelNotice
}

// Text describes the deadline. It includes the remedy once the item is due.
func (d *Deadline) Text(now trust.Time) string {
	switch {
	case now >= d.ExpiresAt:
		return fmt.Sprintf("%s expired at %s; %s", d.Name, d.ExpiresAt, d.Remedy)
	case d.NeedsRenewal(now):
		return fmt.Sprintf("%s expires at %s, in %s; %s",
			d.Name, d.ExpiresAt, formatRemaining(d.ExpiresAt-now), d.Remedy)
	}

	return fmt.Sprintf("%s is valid until %s", d.Name, d.ExpiresAt)
}

func formatRemaining(seconds trust.Time) string {
	const day = 24 * 60 * 60
	if seconds >= 2*day {
		return fmt.Sprintf("%d days", seconds/day)
	}

	return (time.Duration(seconds) * time.Second).String()
}

// Deadlines returns the deadline of the national list and, for the local province, those of the
// head, the trust list and the first authority to expire. Other provinces monitor their own.
func Deadlines(view *registry.View, now trust.Time) []Deadline {
	if view.National == nil {
		return nil
	}

	nationalList := &view.National.List
	deadlines := []Deadline{{
		Kind:      KindNationalList,
		Name:      fmt.Sprintf("national list %d", nationalList.Sequence),
		NotBefore: nationalList.Issued,
		ExpiresAt: nationalList.NextUpdate,
		Remedy:    "the coordinator must sign the next one (`hutong national sign`)",
	}}
	province := view.Provinces[view.LocalProvince]
	if province == nil || province.Entry == nil || province.Entry.Status != national.Admitted {
		return deadlines
	}

	if h := province.Head; h != nil {
		maxAge := trust.Time(province.Entry.EffectiveClocks(nationalList.Policy).MaxHeadAge)
		deadlines = append(deadlines, Deadline{
			Kind:      KindHead,
			Province:  province.Code,
			Name:      fmt.Sprintf("head %d of %s", h.Head.Sequence, province.Code),
			NotBefore: h.Head.Issued,
			ExpiresAt: h.Head.Issued + maxAge,
			Remedy:    "the cluster is not signing new heads; see `/readyz?verbose` and the leader's log",
		})
	}

	if l := province.List; l != nil {
		deadlines = append(deadlines, Deadline{
			Kind:      KindTrustList,
			Province:  province.Code,
			Name:      fmt.Sprintf("trust list %d of %s", l.Number, province.Code),
			NotBefore: l.Issued,
			ExpiresAt: l.NextUpdate,
			Remedy:    "without a new trust list, every credential of the province becomes indeterminate everywhere; run `hutong province publish`",
		})
		if anchorDeadline := earliestAnchorDeadline(l, now); anchorDeadline != nil {
			deadlines = append(deadlines, *anchorDeadline)
		}
	}

	return deadlines
}

// earliestAnchorDeadline returns the deadline of the authority whose newest certificate expires
// first, or nil.
func earliestAnchorDeadline(trustList *list.Indexed, now trust.Time) *Deadline {
	signerRoles := list.RoleIssuer.Flag() | list.RoleCopyMaker.Flag()
	earliest := list.FindFirst(
		trustList.SelectByFlags(signerRoles).ExpiringBetween(now.Add(-list.ExpiredReportPeriod), math.MaxInt64),
		func(anchor *list.AcceptedAnchor) bool {
			isSuccessor := func(next *list.AcceptedAnchor) bool { // a copy maker does not succeed an issuer
				return canIssue(next) &&
					next.Authority == anchor.Authority &&
					next.HasRole(list.RoleCopyMaker) == anchor.HasRole(list.RoleCopyMaker)
			}

			return canIssue(anchor) &&
				list.FindFirst(
					trustList.Select(list.ByAuthority(anchor.Authority)).
						WithFlags(signerRoles).
						ExpiringBetween(anchor.ExpiresAt()+1, math.MaxInt64),
					isSuccessor,
				) == nil
		},
	)
	if earliest == nil {
		return nil
	}

	return deadlineOfAnchor(earliest)
}

func canIssue(a *list.AcceptedAnchor) bool { return a.Status == list.Granted && a.MayIssueAny() }

func deadlineOfAnchor(a *list.AcceptedAnchor) *Deadline {
	firstToExpire := slices.MinFunc(
		a.Path,
		func(a, b *certs.Certificate) int { return cmp.Compare(a.NotAfter, b.NotAfter) },
	)
	return &Deadline{
		Kind:      KindAnchor,
		Province:  a.Province,
		Name:      fmt.Sprintf("certificate of anchor %s of %s", a.ID, a.Province),
		NotBefore: firstToExpire.NotBefore,
		ExpiresAt: firstToExpire.NotAfter,
		Remedy:    "list the renewed certificate (`hutong province enrol`), or have the authority request a new anchor (`hutong issuer init`, `hutong province anchor import`)",
	}
}

// LoginDeadline returns the deadline of a certificate with which a person or a program signs in at
// a province. It does not name the holder, because a node reports its deadlines without a token.
func LoginDeadline(province trust.Province, certificate *certs.Certificate) Deadline {
	return Deadline{
		Kind:      KindLoginCertificate,
		Province:  province,
		Name:      fmt.Sprintf("a sign-in certificate for %s", province),
		NotBefore: certificate.NotBefore,
		ExpiresAt: certificate.NotAfter,
		Remedy:    "create a new one with `hutong keys request`; the operator enrols it and removes the old entry (`hutong province access list`)",
	}
}
