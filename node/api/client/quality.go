package client

import (
	"slices"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A responseQuality says whether another address might improve a verdict or a status, and which
// response to keep if none is final.
type responseQuality struct {
	grade    responseGrade
	notFresh bool // as reported by the endpoint itself
}

// A responseGrade orders the responses that are not final.
type responseGrade int

const (
	gradeMissingData responseGrade = iota // an address with newer data or with subject keys might decide
	gradeDecided
	// gradeForked means that the endpoint has proof of a fork. A mirror that a recovery has missed
	// has a proof that the nodes do not have, and is not fresh.
	gradeForked
	// gradeAdverse is always final, because the next endpoint may report itself as fresh and still
	// be missing a revocation from the last few seconds.
	gradeAdverse
)

func (q responseQuality) isFinal() bool {
	return q.grade == gradeAdverse || (q.grade != gradeMissingData && !q.notFresh)
}

// shouldReplace reports whether the caller should get a response of this quality instead of an
// earlier one.
func (q responseQuality) shouldReplace(prev responseQuality) bool {
	return q.isFinal() || q.grade >= prev.grade
}

// recordQuality returns the error for an attempt that got a response of quality q from ep. It
// demotes an endpoint that is not fresh, so that later calls avoid it.
func (p *endpointPool) recordQuality(ep *endpoint, q responseQuality) error {
	if q.notFresh {
		p.demote(ep, healthStale, nil)
	}

	switch {
	case q.grade == gradeMissingData:
		return errMissingData
	case !q.isFinal():
		return errNotFresh
	}

	return nil
}

// missingDataCodes are the reasons that describe the data of the endpoint that gave the verdict,
// rather than the credential.
var missingDataCodes = []verdict.Code{
	"stale-data",
	"stale-accepted",
	"data-past-grace",
	"trust-list-unavailable",
	"verifier-not-ready",
	"clock-in-doubt",
}

func verdictQuality(v *verdict.Verdict) responseQuality {
	switch {
	case v == nil:
		return responseQuality{grade: gradeDecided}
	case v.Result == verdict.Invalid:
		return responseQuality{gradeAdverse, v.NotFresh}
	case v.HasCode("equivocation"):
		return responseQuality{gradeForked, v.NotFresh}
	case slices.ContainsFunc(missingDataCodes, v.HasCode):
		return responseQuality{gradeMissingData, v.NotFresh}
	}

	return responseQuality{gradeDecided, v.NotFresh}
}

func statusQuality(s *api.CredentialStatus) responseQuality {
	switch {
	case s.Standing == "stale" || s.Standing == "expired" || s.Standing == "unavailable":
		return responseQuality{gradeMissingData, s.NotFresh}
	case slices.ContainsFunc(s.Statuses, func(a api.AuthorityStatus) bool { return a.Status != statuslog.StatusValid }):
		return responseQuality{gradeAdverse, s.NotFresh}
	}

	return responseQuality{gradeDecided, s.NotFresh}
}
