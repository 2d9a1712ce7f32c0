package client

import (
	"slices"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A quality says whether another address might improve a verdict or a status, and which response to
// keep if none is final.
type quality struct {
	grade    grade
	notFresh bool // by the address's own word
}

// A grade orders the responses that are not final.
type grade int

const (
	lacking grade = iota // an address with newer data or with subject keys might decide
	decided
	forked  // proof of a fork. A mirror that a recovery has missed has one that the nodes lack, and is not fresh
	adverse // always final: the next address may call itself fresh and still lack a revocation of the last seconds
)

func (q quality) final() bool { return q.grade == adverse || (q.grade != lacking && !q.notFresh) }

// replaces reports whether the caller should get a response of this quality instead of an earlier one.
func (q quality) replaces(earlier quality) bool { return q.final() || q.grade >= earlier.grade }

// weigh returns the error of an attempt that got a response of quality q from a. Later calls avoid
// an address that is not fresh.
func (b *book) weigh(a *address, q quality) error {
	if q.notFresh {
		b.demote(a, stale, nil)
	}

	switch {
	case q.grade == lacking:
		return errLacking
	case !q.final():
		return errNotFresh
	}

	return nil
}

// lackCodes are the reasons that describe the data of the address that judged, and not the credential.
var lackCodes = []verdict.Code{
	"stale-data",
	"stale-accepted",
	"data-past-grace",
	"trust-list-unavailable",
	"verifier-not-ready",
	"clock-in-doubt",
}

func verdictQuality(v *verdict.Verdict) quality {
	switch {
	case v == nil:
		return quality{grade: decided}
	case v.Result == verdict.Invalid:
		return quality{adverse, v.NotFresh}
	case v.HasCode("equivocation"):
		return quality{forked, v.NotFresh}
	case slices.ContainsFunc(lackCodes, v.HasCode):
		return quality{lacking, v.NotFresh}
	}

	return quality{decided, v.NotFresh}
}

func statusQuality(s *api.CredentialStatus) quality {
	switch {
	case s.Standing == "stale" || s.Standing == "expired" || s.Standing == "unavailable":
		return quality{lacking, s.NotFresh}
	case slices.ContainsFunc(s.Statuses, func(a api.AuthorityStatus) bool { return a.Status != statuslog.StatusValid }):
		return quality{adverse, s.NotFresh}
	}

	return quality{decided, s.NotFresh}
}
