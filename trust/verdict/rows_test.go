package verdict_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A verdictCase is a change to the default world and the expected verdict. findings lists all
// reasons in order.
type verdictCase struct {
	name     string
	change   func(w *world)
	want     verdict.Result
	findings []verdict.Finding
}

type findingList = []verdict.Finding

var verdictTables = map[string][]verdictCase{
	"signature":          signatureRows,
	"unlisted":           unlistedRows,
	"unreadable anchors": unreadableAnchorRows,
	"lapses":             lapseRows,
	"failing closed":     failClosedRows,
	"algorithms":         algorithmRows,
	"issuers":            severalIssuersRows,
	"chain":              chainRows,
	"renewal":            renewalRows,
	"standing":           standingRows,
	"keys":               keyRows,
	"compromise":         compromiseRows,
	"grant":              grantRows,
	"dates":              dateRows,
	"seals":              sealRows,
	"PDF":                pdfRows,
	"seal status":        sealStatusRows,
	"identifiers":        identifierRows,
	"names":              nameRows,
	"ends":               expiryRows,
	"file status":        fileStatusRows,
	"status":             statusRows,
	"certificate status": certificateStatusRows,
	"CRL reasons":        crlReasonRows(),
	"paths":              pathRows,
	"revoked CAs":        revokedCARows,
	"recertified CAs":    recertifiedRows(),
	"no signing time":    undatedRows(),
	"transfer":           transferRows,
	"issuer heartbeats":  heartbeatRows,
	"coverage":           coverageRows,
	"listings":           listingRows(),
	"freshness":          freshnessRows,
	"clock":              clockRows,
	"demands":            requirementRows,
}

// Each case of verdictTables starts from a valid QR code of the Shanghai police, and changes the
// credential, the lists, the log or the request, for example by revoking the credential. The
// verdict must have exactly the expected result and findings, and its result must follow from its
// steps. A verdict without trust lists must never be valid, nor invalid if this one is valid.
func TestJudge(t *testing.T) {
	for name, rows := range verdictTables {
		for _, r := range rows {
			t.Run(name+"/"+r.name, func(t *testing.T) {
				w := newWorld(t)
				if r.change != nil {
					r.change(w)
				}

				v := w.judge()
				if v.Result != r.want || !slices.Equal(findingsOf(v), r.findings) {
					t.Errorf("Judge = %s %v, want %s %v", v.Result, findingsOf(v), r.want, r.findings)
				}

				assertVerdictInvariants(t, v)
				assertStandaloneAgrees(t, w, v)
			})
		}
	}
}

// findingsOf leaves out ExpiryNotStated, which nearly every bare file in the tables has.
// TestTaggedDates checks when that note appears.
func findingsOf(v *verdict.Verdict) findingList {
	return slices.DeleteFunc(allFindingsOf(v), func(f verdict.Finding) bool { return f == verdict.ExpiryNotStated })
}

func allFindingsOf(v *verdict.Verdict) (found findingList) {
	for _, reason := range v.Reasons {
		found = append(found, reason.Finding)
	}

	return found
}

// assertVerdictInvariants checks the invariants of every verdict.
func assertVerdictInvariants(t *testing.T, v *verdict.Verdict) {
	t.Helper()
	worst := verdict.Passed
	for i, c := range v.Checks {
		if int(c.Step) != i+1 || c.Name != c.Step.String() {
			t.Errorf("check %d is step %d %q", i, c.Step, c.Name)
		}

		switch {
		case c.Outcome == verdict.Unread:
			worst = verdict.Unread
		case c.Outcome == verdict.Failed:
			worst = verdict.Failed
		case c.Outcome != verdict.Passed &&
			worst == verdict.Passed &&
			(c.Step != verdict.StepFormat || c.Outcome != verdict.Skipped):
			worst = verdict.Unknown
		}

		if c.Step == verdict.StepStructure && c.Outcome == verdict.Failed {
			t.Error("what was not read was called bad")
		}

		if (c.Outcome == verdict.Failed || c.Outcome == verdict.Unread || c.Outcome == verdict.Unknown) &&
			c.Code == "" {
			t.Errorf("step %s ended %s without a code", c.Name, c.Outcome)
		}
	}

	want := map[verdict.Outcome]verdict.Result{
		verdict.Passed:  verdict.Valid,
		verdict.Unknown: verdict.Indeterminate,
		verdict.Failed:  verdict.Invalid,
		verdict.Unread:  verdict.NotRead,
	}[worst]
	if v.Result != want {
		t.Errorf("result %s from checks %v, want %s", v.Result, v.Checks, want)
	}

	if v.HasFinding(verdict.IssuerNotEnrolled) && v.Issuer == nil && v.Claimed == nil {
		t.Errorf("the findings are %v, but neither Issuer nor Claimed is set", findingsOf(v))
	}

	if v.Claimed != nil && v.Issuer != nil {
		t.Errorf("Issuer = %v and Claimed = %v, want at most one of them", v.Issuer, v.Claimed)
	}

	for _, reason := range v.Reasons {
		if reason.ZH == "" || reason.EN == "" {
			t.Errorf("message of %s = %q, %q, want both languages", reason.Finding, reason.ZH, reason.EN)
		}

		if reason.Advice.ZH == "" || reason.Advice.EN == "" {
			t.Errorf("advice of %s = %q, want both languages", reason.Finding, reason.Advice)
		}
	}
}

// Every finding that the package defines must be expected by a case in one of the test tables, so
// that none goes untested.
func TestEveryFindingHasARow(t *testing.T) {
	seen := map[verdict.Finding]bool{}
	for _, rows := range verdictTables {
		for _, r := range rows {
			for _, code := range r.findings {
				seen[code] = true
			}
		}
	}

	for _, r := range homeRows {
		for _, code := range r.findings {
			seen[code] = true
		}
	}

	for _, r := range scanRows {
		seen[r.wantFinding] = true
	}

	for _, r := range standaloneCases(t) {
		for _, code := range r.findings {
			seen[code] = true
		}
	}

	for _, r := range unreadableRows {
		seen[r.code] = true
	}

	seen[verdict.ExpiryNotStated] = true // by the rows of TestTaggedDates; see findingsOf
	for _, reason := range verdict.AllReasons() {
		code := reason.Finding
		if !seen[code] {
			t.Errorf("no row brings about %s", code)
		}
	}
}

// TestValidCredentialPassesEveryStep checks that the default credential passes every step that applies to it.
func TestValidCredentialPassesEveryStep(t *testing.T) {
	v := newWorld(t).judge()
	if v.Result != verdict.Valid || len(v.Reasons) != 0 {
		t.Fatalf("Judge of a good credential = %s %v, want valid without reasons", v.Result, findingsOf(v))
	}

	for _, c := range v.Checks {
		want := verdict.Passed
		if c.Step == verdict.StepFormat {
			want = verdict.Skipped
		}

		if c.Outcome != want {
			t.Errorf("step %s = %s, want %s", c.Name, c.Outcome, want)
		}
	}
}

// TestStepOutcomes checks that steps which need an anchor are skipped without one. The steps are
// structure, signature, chain, standing, grant, format, dates, status and freshness.
func TestStepOutcomes(t *testing.T) {
	const (
		pass    = verdict.Passed
		fail    = verdict.Failed
		unknown = verdict.Unknown
		skip    = verdict.Skipped
	)
	for _, r := range []struct {
		name   string
		change func(w *world)
		want   []verdict.Outcome
	}{
		{
			name:   "forged",
			change: func(w *world) { w.cred.Signature[0] ^= 1 },
			want:   []verdict.Outcome{pass, fail, skip, skip, skip, skip, skip, skip, pass},
		},
		{
			name:   "unknown issuer",
			change: func(w *world) { w.cred.Anchor = "nobody" },
			want:   []verdict.Outcome{pass, unknown, skip, skip, skip, skip, skip, skip, pass},
		},
		{
			name:   "carried certificate not listed",
			change: func(w *world) { w.useCodeWithChain(keys().unlisted) },
			want:   []verdict.Outcome{pass, unknown, skip, skip, skip, skip, skip, skip, pass},
		},
		{
			name: "presentation",
			change: func(w *world) {
				w.cred.IsPresentation = true
				w.cred.IssuedAt = now
				w.cred.ExpiresAt = now + 60
			},
			want: []verdict.Outcome{pass, pass, pass, pass, pass, pass, pass, pass, pass},
		},
		{
			name:   "no national list",
			change: func(w *world) { w.noNationalList = true },
			want:   []verdict.Outcome{pass, unknown, skip, skip, skip, skip, skip, skip, skip},
		},
		{
			name: "issuers disagree",
			change: func(w *world) {
				withdraw(listPoliceCertAgain(w, "twice", police), issuedAt)
				w.cred.Anchor = ""
			},
			want: []verdict.Outcome{pass, unknown, skip, skip, skip, skip, skip, skip, skip},
		},
	} {
		t.Run(r.name, func(t *testing.T) {
			w := newWorld(t)
			r.change(w)
			v := w.judge()
			var got []verdict.Outcome
			for _, c := range v.Checks {
				got = append(got, c.Outcome)
			}

			if !slices.Equal(got, r.want) {
				t.Errorf("steps ended %v, want %v", got, r.want)
			}
		})
	}
}

// A step with several findings reports the code of the first finding with the worst outcome.
func TestCheckNamesTheFirstWorstFinding(t *testing.T) {
	for _, r := range []struct {
		name   string
		change func(w *world)
		step   verdict.Step
		want   verdict.Finding
	}{
		{"none", func(*world) {}, verdict.StepGrant, ""},
		{
			"a note",
			func(w *world) { w.policeAnchor().StatusCoverage = list.Coverage{Kind: list.CoverageNone} },
			verdict.StepStatus,
			verdict.StatusNotPublished,
		},
		{"two failures", func(w *world) {
			w.policeAnchor().Formats = []string{"OFD"}
			w.cred.Type = "x"
		}, verdict.StepGrant, verdict.TypeNotGranted},
		{"two notes", func(w *world) {
			withdraw(w.policeAnchor(), issuedAt+1)
			setProvinceStatus(w.province(shanghai), national.Suspended, issuedAt+1)
		}, verdict.StepStanding, verdict.AnchorWithdrawnLater},
		{"a note, then a failure", func(w *world) {
			withdraw(w.policeAnchor(), issuedAt+1)
			setProvinceStatus(w.province(shanghai), national.Withdrawn, issuedAt)
		}, verdict.StepStanding, verdict.ProvinceWithdrawn},
		{"a failure, then an unknown", func(w *world) {
			withdraw(w.policeAnchor(), issuedAt)
			setProvinceStatus(w.province(shanghai), national.Suspended, issuedAt)
		}, verdict.StepStanding, verdict.AnchorWithdrawn},
	} {
		t.Run(r.name, func(t *testing.T) {
			w := newWorld(t)
			r.change(w)
			v := w.judge()
			want := verdict.Reason{}
			if i := slices.Index(findingsOf(v), r.want); i >= 0 {
				want = v.Reasons[i]
			}

			got := v.Checks[r.step-1]
			if want.Finding != r.want {
				t.Errorf("findings = %v, want %s among them", findingsOf(v), r.want)
			}

			if got.Code != want.Code {
				t.Errorf("Code = %q, want %q", got.Code, want.Code)
			}

			if got.Detail != want.Detail {
				t.Errorf("Detail = %q, want %q", got.Detail, want.Detail)
			}
		})
	}
}

// The verdict is on a valid QR code, which skips the format step. Steps outside 1 to 9 do not
// exist.
func TestOutcomeOfAStep(t *testing.T) {
	v := newWorld(t).judge()
	for step, want := range map[verdict.Step]verdict.Outcome{
		0:                     verdict.Skipped,
		-1:                    verdict.Skipped,
		10:                    verdict.Skipped,
		verdict.StepStructure: verdict.Passed,
		verdict.StepFormat:    verdict.Skipped,
		verdict.StepFreshness: verdict.Passed,
	} {
		t.Run(fmt.Sprintf("step %d", step), func(t *testing.T) {
			if got := v.Outcome(step); got != want {
				t.Errorf("Outcome(%d) = %s, want %s", step, got, want)
			}
		})
	}

	if got := verdict.Step(10).String() + verdict.Step(0).String(); got != "nonenone" {
		t.Errorf("names of steps that do not exist = %s, want none", got)
	}
}
