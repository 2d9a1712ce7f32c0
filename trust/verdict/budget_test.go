package verdict_test

import (
	"slices"
	"testing"

	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/photo"
	"github.com/hutong-project/hutong/trust/credential/qrcode"
	"github.com/hutong-project/hutong/trust/verdict"
)

// TestBudgetExhaustedAtAnyPoint checks that any budget yields either the correct verdict or too-costly, never a
// partial result.
func TestBudgetExhaustedAtAnyPoint(t *testing.T) {
	code := must(qrcode.Encode(defaultClaims(), keys().policeKey, nil))
	codeVerifier := newWorld(t).newVerifier()
	w := newWorld(t)
	var good, altered ofdtest.Files
	w.useSealedOFD(func(x *ofdOptions) {
		x.editFiles = func(f ofdtest.Files) ofdtest.Files {
			good = f
			altered = f.WithFile(pageFile, []byte("<a/>"))
			return f
		}
	})

	fileVerifier := w.newVerifier()
	for _, c := range []struct {
		name     string
		verifier *verifier
		text     string
		want     verdict.Result
	}{
		{"a code", codeVerifier, code, verdict.Valid},
		{"a picture of it", codeVerifier, string(must(qrcode.RenderPNG(code))), verdict.Valid},
		{"a sealed document", fileVerifier, string(good.Zip(t)), verdict.Valid},
		{"an altered one", fileVerifier, string(altered.Zip(t)), verdict.Invalid},
	} {
		t.Run(c.name, func(t *testing.T) {
			withFullBudget := judgeWithBudget(c.verifier, c.text, verdict.MaxWork)
			if withFullBudget.Result != c.want || withFullBudget.HasFinding(verdict.TooCostly) {
				t.Fatalf("verdict = %s %v, want %s", withFullBudget.Result, findingsOf(withFullBudget), c.want)
			}

			exhaustedCount := 0
			step := budget.Work(20 * 1000) // a fifth of a signature
			if photo.MediaType(c.text) != "" {
				step *= 100
			}

			for work := budget.Work(0); ; work += step {
				v := judgeWithBudget(c.verifier, c.text, work)
				// The reader of photos skips what it cannot pay for, until it has a code.
				if v.HasFinding(verdict.NoQRCode) {
					continue
				}

				if !v.HasFinding(verdict.TooCostly) {
					if v.Result != withFullBudget.Result || !slices.Equal(findingsOf(v), findingsOf(withFullBudget)) {
						t.Errorf("after %d of work %s %v, want %s %v",
							work, v.Result, findingsOf(v), withFullBudget.Result, findingsOf(withFullBudget))
					}

					break
				}

				exhaustedCount++
				if v.Result != verdict.Indeterminate {
					t.Errorf("budget %d: verdict = %s %v, want indeterminate", work, v.Result, findingsOf(v))
				}

				if len(v.Reasons) != 1 {
					t.Errorf("budget %d: findings = %v, want only too-costly", work, allFindingsOf(v))
				}

				if v.Issuer != nil {
					t.Errorf("budget %d: Issuer = %v, want nil", work, v.Issuer)
				}
			}

			if exhaustedCount < 3 {
				t.Errorf("spent at %d points, want several", exhaustedCount)
			}
		})
	}
}

func judgeWithBudget(s *verifier, text string, work budget.Work) *verdict.Verdict {
	q := s.input
	q.Budget = budget.New(work, nil)
	c, err := formats.Read(text, q.Budget)
	if err != nil {
		return verdict.JudgeReadError(nil, err, q)
	}

	return verdict.Judge(s.view, s.log, c, q)
}
