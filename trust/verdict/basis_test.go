package verdict_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// showing returns a home's answer with one licence for each status, which a reason may follow.
func showing(match query.Match, statuses ...string) query.Answer {
	var body query.CodeAnswer
	for _, status := range statuses {
		status, reason, _ := strings.Cut(status, " ")
		body.Licences = append(body.Licences, query.DisclosedLicence{
			Type:      "11100000000013127D001",
			Authority: "440100",
			Status:    status,
			Reason:    reason,
		})
	}

	return query.Answer{Outcome: query.Answered, Match: match, Body: trusttest.Must(json.Marshal(body))}
}

var homeRows = map[string]struct {
	answer  query.Answer
	printed bool
	name    string // stated in the query
	want    verdict.Result
	codes   codes
}{
	"in force": {
		showing("", "active", "active"),
		false,
		"",
		verdict.Valid,
		codes{verdict.HomeConfirmed},
	},
	"without its photo": {
		query.Answer{
			Outcome: query.Answered,
			Body: []byte(
				`{"licences":[{"type":"11100000000013127D001","authority":"440100","status":"active","photoOmitted":true}]}`),
		},
		false,
		"",
		verdict.Valid,
		codes{verdict.HomeConfirmed, verdict.PhotoOmitted},
	},
	"the named holder": {
		showing(query.Same, "active"),
		false,
		"甲",
		verdict.Valid,
		codes{verdict.HomeConfirmed},
	},
	"the name was ignored": {
		showing("", "active"),
		false,
		"甲",
		verdict.Indeterminate,
		codes{verdict.CodeOfAnother},
	},
	"somebody else": {
		showing(query.Different),
		false,
		"甲",
		verdict.Indeterminate,
		codes{verdict.CodeOfAnother},
	},
	"different, yet shown": {
		showing(query.Different, "active"),
		false,
		"",
		verdict.Indeterminate,
		codes{verdict.HomeUnavailable},
	},
	"no licence": {showing(""), false, "", verdict.Indeterminate, codes{verdict.HomeUnavailable}},
	"all ended": {
		showing("", "revoked", "expired", "revoked"),
		false,
		"",
		verdict.Invalid,
		codes{verdict.Expired, verdict.CredentialRevoked},
	},
	"one of two revoked": {
		showing("", "active", "revoked"),
		false,
		"",
		verdict.Indeterminate,
		codes{verdict.StatusesDiffer},
	},
	"one of two unclear": {
		showing("", "unknown", "revoked"),
		false,
		"",
		verdict.Indeterminate,
		codes{verdict.StatusesDiffer},
	},
	"a new status": {
		showing("", "dormant"),
		false,
		"",
		verdict.Indeterminate,
		codes{verdict.CredentialStatusOther},
	},
	"unknown for a reason": {
		showing("", "unknown identifier-not-linked"),
		false,
		"",
		verdict.Indeterminate,
		codes{verdict.IdentifierNotLinked},
	},
	"a reason that would pass": {
		showing("", "unknown status-not-published"),
		false,
		"",
		verdict.Indeterminate,
		codes{verdict.CredentialStatusOther},
	},
	"printed": {
		showing("", "active"),
		true,
		"",
		verdict.Indeterminate,
		codes{verdict.RegisterHasRecord},
	},
	"printed and revoked": {showing("", "revoked"), true, "", verdict.Invalid, codes{verdict.CredentialRevoked}},
	"unknown": {
		query.Answer{Outcome: query.NotFound},
		false,
		"",
		verdict.Indeterminate,
		codes{verdict.CodeUnknown},
	},
	"printed and unknown": {
		query.Answer{Outcome: query.NotFound},
		true,
		"",
		verdict.Indeterminate,
		codes{verdict.RegisterShowsNothing},
	},
	"expired": {
		query.Answer{Outcome: query.NotAllowed, Reason: query.ReasonCodeEnded},
		false,
		"",
		verdict.Invalid,
		codes{verdict.CodeEnded},
	},
	"used": {
		query.Answer{Outcome: query.NotAllowed, Reason: query.ReasonCodeSpent},
		false,
		"",
		verdict.Indeterminate,
		codes{verdict.CodeUsed},
	},
	"closed": {
		query.Answer{Outcome: query.NotAllowed, Reason: "right-needed"},
		false,
		"",
		verdict.Indeterminate,
		codes{verdict.CodeNotAllowed},
	},
	"limited": {
		query.Answer{Outcome: query.Limited, Reason: "too-many-guesses"},
		false,
		"",
		verdict.Indeterminate,
		codes{verdict.CodeRateLimited},
	},
	"unreachable": {
		query.Answer{Outcome: query.TryLater, Reason: "home-unreachable"},
		false,
		"",
		verdict.Indeterminate,
		codes{verdict.HomeUnavailable},
	},
	"answered without a body": {
		query.Answer{Outcome: query.Answered, Status: "active"},
		false,
		"",
		verdict.Indeterminate,
		codes{verdict.HomeUnavailable},
	},
	"no purpose": {
		query.Answer{Outcome: query.Malformed, Reason: "purpose-needed"},
		false,
		"",
		verdict.Indeterminate,
		codes{verdict.CodeNeedsPurpose},
	},
}

func TestOfHome(t *testing.T) {
	for name, r := range homeRows {
		t.Run(name, func(t *testing.T) {
			q := query.Query{Home: "440000", Holder: query.Holder{Name: r.name}}
			v := verdict.JudgeHomeAnswer(
				nil,
				verdict.Input{Now: 1},
				verdict.HomeAnswer{Printed: r.printed},
				&q,
				&r.answer,
			)
			if v.Result != r.want || !slices.Equal(findingsOf(v), r.codes) {
				t.Errorf("JudgeHomeAnswer() = %s %v, want %s %v", v.Result, findingsOf(v), r.want, r.codes)
			}

			if v.Basis != verdict.BasisHome {
				t.Errorf("Basis = %v, want %v", v.Basis, verdict.BasisHome)
			}
		})
	}

	if v := newWorld(t).judge(); v.Basis != verdict.BasisSignature {
		t.Errorf("the basis of a signed credential = %q, want signature", v.Basis)
	}
}
