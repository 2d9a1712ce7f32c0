package queries

import (
	"cmp"
	"strings"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust/query"
)

// The legal bases on which a Home answers.
const (
	basisNone = "none"
	basisCode = "holder-code"
	basisLaw  = "law"
)

// queryTag is the first reason in the record of a query. No verdict has this reason.
const queryTag = "query"

// Recorded is the part of a record of use that describes a query.
type Recorded struct{ Query, Operation, Outcome, LegalBasis string }

// RecordedIn returns the query that a record describes. It returns false for the record of a verdict.
func RecordedIn(u *wire.UsageRecord) (Recorded, bool) {
	if r := u.Reasons; len(r) == 5 && r[0] == queryTag {
		return Recorded{r[1], r[2], r[3], r[4]}, true
	}

	return Recorded{}, false
}

// record durably stores a record of use for each credential that the query concerned, also after a
// refusal.
func (in *inquiry) record(a *query.Answer) error {
	if len(in.concerns) == 0 || a.Outcome == query.Limited { // a flood must not bury the holder's other records
		return nil
	}

	q := &in.q
	uses := []wire.UsageRecord(nil)
	for _, c := range in.concerns {
		use := wire.UsageRecord{
			Time:             in.cfg.Now(),
			VerifierProvince: q.From,
			Requester:        string(q.Authority),
			HomeProvince:     q.Home,
			Authority:        c.Issuer,
			Result:           wire.UsageIndeterminate,
			Purpose:          q.Purpose,
			Matter:           clipped(cmp.Or(q.Matter.Code, q.Matter.Name)),
			Case:             clipped(q.Case),
			Reasons:          []string{queryTag, q.ID, string(q.Operation), outcomeOf(a), cmp.Or(in.legalBasis, basisNone)},
		}
		for _, use.Subject = range c.subjects { // the holder finds it under either name
			use.ID = random() // with the query's ID, a requester could replace an earlier record
			uses = append(uses, use)
		}
	}

	if err := wire.ValidateUsageRecords(uses); err != nil {
		return err
	}

	stored, err := in.cfg.Records.StoreQuery(uses)
	if err == nil && stored != len(uses) {
		return errUnavailable
	}

	return err
}

func clipped(text string) string {
	return strings.ToValidUTF8(text[:min(len(text), wire.MaxUsageTextBytes)], "")
}
