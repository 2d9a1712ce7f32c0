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

// answerWithLicences returns a home's answer with one licence for each status, which a reason may
// follow.
func answerWithLicences(match query.Match, statuses ...string) query.Answer {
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
	answer     query.Answer
	printed    bool
	holderName string // stated in the query
	want       verdict.Result
	findings   findingList
}{
	"in force": {
		answerWithLicences("", "active", "active"),
		false,
		"",
		verdict.Valid,
		findingList{verdict.HomeConfirmed},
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
		findingList{verdict.HomeConfirmed, verdict.PhotoOmitted},
	},
	"the named holder": {
		answerWithLicences(query.Same, "active"),
		false,
		"甲",
		verdict.Valid,
		findingList{verdict.HomeConfirmed},
	},
	"the name was ignored": {
		answerWithLicences("", "active"),
		false,
		"甲",
		verdict.Indeterminate,
		findingList{verdict.CodeOfAnother},
	},
	"somebody else": {
		answerWithLicences(query.Different),
		false,
		"甲",
		verdict.Indeterminate,
		findingList{verdict.CodeOfAnother},
	},
	"different, yet shown": {
		answerWithLicences(query.Different, "active"),
		false,
		"",
		verdict.Indeterminate,
		findingList{verdict.HomeUnavailable},
	},
	"no licence": {answerWithLicences(""), false, "", verdict.Indeterminate, findingList{verdict.HomeUnavailable}},
	"all ended": {
		answerWithLicences("", "revoked", "expired", "revoked"),
		false,
		"",
		verdict.Invalid,
		findingList{verdict.Expired, verdict.CredentialRevoked},
	},
	"one of two revoked": {
		answerWithLicences("", "active", "revoked"),
		false,
		"",
		verdict.Indeterminate,
		findingList{verdict.StatusesDiffer},
	},
	"one of two unclear": {
		answerWithLicences("", "unknown", "revoked"),
		false,
		"",
		verdict.Indeterminate,
		findingList{verdict.StatusesDiffer},
	},
	"the reason for an expired code with a different outcome": {
		answer:   query.Answer{Outcome: query.Limited, Reason: query.ReasonCodeEnded},
		want:     verdict.Indeterminate,
		findings: findingList{verdict.HomeUnavailable},
	},
	"the reason for a rate limit with a different outcome": {
		answer:   query.Answer{Outcome: query.Malformed, Reason: "too-many-guesses"},
		want:     verdict.Indeterminate,
		findings: findingList{verdict.HomeUnavailable},
	},
	"a new status": {
		answerWithLicences("", "dormant"),
		false,
		"",
		verdict.Indeterminate,
		findingList{verdict.CredentialStatusOther},
	},
	"unknown for a reason": {
		answerWithLicences("", "unknown identifier-not-linked"),
		false,
		"",
		verdict.Indeterminate,
		findingList{verdict.IdentifierNotLinked},
	},
	"a reason that would pass": {
		answerWithLicences("", "unknown status-not-published"),
		false,
		"",
		verdict.Indeterminate,
		findingList{verdict.CredentialStatusOther},
	},
	"printed": {
		answerWithLicences("", "active"),
		true,
		"",
		verdict.Indeterminate,
		findingList{verdict.RegisterHasRecord},
	},
	"printed and revoked": {
		answerWithLicences("", "revoked"),
		true,
		"",
		verdict.Invalid,
		findingList{verdict.CredentialRevoked},
	},
	"unknown": {
		query.Answer{Outcome: query.NotFound},
		false,
		"",
		verdict.Indeterminate,
		findingList{verdict.CodeUnknown},
	},
	"printed and unknown": {
		query.Answer{Outcome: query.NotFound},
		true,
		"",
		verdict.Indeterminate,
		findingList{verdict.RegisterShowsNothing},
	},
	"expired": {
		query.Answer{Outcome: query.NotAllowed, Reason: query.ReasonCodeEnded},
		false,
		"",
		verdict.Invalid,
		findingList{verdict.CodeEnded},
	},
	"used": {
		query.Answer{Outcome: query.NotAllowed, Reason: query.ReasonCodeSpent},
		false,
		"",
		verdict.Indeterminate,
		findingList{verdict.CodeUsed},
	},
	"closed": {
		query.Answer{Outcome: query.NotAllowed, Reason: "right-needed"},
		false,
		"",
		verdict.Indeterminate,
		findingList{verdict.CodeNotAllowed},
	},
	"limited": {
		query.Answer{Outcome: query.Limited, Reason: "too-many-guesses"},
		false,
		"",
		verdict.Indeterminate,
		findingList{verdict.CodeRateLimited},
	},
	"unreachable": {
		query.Answer{Outcome: query.TryLater, Reason: "home-unreachable"},
		false,
		"",
		verdict.Indeterminate,
		findingList{verdict.HomeUnavailable},
	},
	"answered without a body": {
		query.Answer{Outcome: query.Answered, Status: "active"},
		false,
		"",
		verdict.Indeterminate,
		findingList{verdict.HomeUnavailable},
	},
	"no purpose": {
		query.Answer{Outcome: query.Malformed, Reason: "purpose-needed"},
		false,
		"",
		verdict.Indeterminate,
		findingList{verdict.CodeNeedsPurpose},
	},
}

// A scanned code was sent to its home province, and each of homeRows is a possible answer. Active
// licences make the verdict valid. It is invalid if the code has expired or all licences are
// revoked or expired. Mixed statuses, a different holder, a failed lookup or an active record for a
// printed code make it indeterminate. The verdict always names the home province as its basis.
func TestJudgeHomeAnswer(t *testing.T) {
	for name, r := range homeRows {
		t.Run(name, func(t *testing.T) {
			q := query.Query{Home: "440000", Holder: query.Holder{Name: r.holderName}}
			v := verdict.JudgeHomeAnswer(
				nil,
				verdict.Input{Now: 1},
				verdict.HomeAnswer{Printed: r.printed},
				&q,
				&r.answer,
			)
			if v.Result != r.want || !slices.Equal(findingsOf(v), r.findings) {
				t.Errorf("JudgeHomeAnswer() = %s %v, want %s %v", v.Result, findingsOf(v), r.want, r.findings)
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
