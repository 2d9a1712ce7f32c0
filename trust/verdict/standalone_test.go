package verdict_test

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/verdict"
)

type aloneRow struct {
	name      string
	input     []byte
	want      verdict.Result
	codes     codes
	disclosed bool
}

func aloneRows(t *testing.T) []aloneRow {
	a := ofdtest.NewAuthority(t, stranger)
	licence := a.Specimen(t)
	altered := licence.WithFile(pageFile, []byte("<a/>"))
	extended := licence.WithFile("Doc_0/Pages/Page_1/Content.xml", []byte("<a/>"))
	signedBy := func(h ofdtest.Identity) []byte {
		return pdftest.Seal(t, pdftest.Document(), pdftest.SignatureSpec{Value: ofdtest.Value{Signer: h}}).Data
	}

	letter := signedBy(a.Signer)
	forged := signedBy(ofdtest.Identity{Certificate: a.Signer.Certificate, Key: a.Maker.Key})
	const open = verdict.Indeterminate
	return []aloneRow{
		{"OFD", licence.Zip(t), open, codes{verdict.NoListAsked}, true},
		{"altered OFD", altered.Zip(t), verdict.Invalid, codes{verdict.ContentAltered}, false},
		{"added page", extended.Zip(t), open, codes{verdict.NoListAsked, verdict.ContentNotCovered}, false},
		{"PDF", letter, open, codes{verdict.NoListAsked}, true},
		{"altered PDF", pdftest.Alter(letter), verdict.Invalid, codes{verdict.ContentAltered}, false},
		{"forged PDF", forged, verdict.Invalid, codes{verdict.SignatureInvalid}, false},
		{"rewritten PDF", pdftest.Rewrite(letter), open, codes{verdict.FileRewritten}, false},
		{"unsigned PDF", pdftest.Document().Data, verdict.NotRead, codes{verdict.Unsigned}, false},
		{"app's code", []byte(appCode), open, codes{verdict.CodeMayNeedHome}, false},
		{"number", []byte("沪卫证字2026第17号"), verdict.NotRead, codes{verdict.OnlyANumber, verdict.CodeMayNeedHome}, false},
	}
}

func judgeAlone(input string, r verdict.Request) *verdict.Verdict {
	work := budget.New(verdict.MaxWork, nil)
	c, err := formats.Read(input, work)
	return verdict.JudgeStandalone(c, err, verdict.Input{Request: r, Now: now, Budget: work})
}

func TestJudgeAlone(t *testing.T) {
	for _, r := range aloneRows(t) {
		t.Run(r.name, func(t *testing.T) {
			v := judgeAlone(string(r.input), verdict.Request{Disclose: true})
			if v.Result != r.want || !slices.Equal(findingsOf(v), r.codes) || v.HasDisclosure() != r.disclosed {
				t.Errorf("JudgeStandalone = %s %v, disclosed %v; want %s %v, %v",
					v.Result, findingsOf(v), v.HasDisclosure(), r.want, r.codes, r.disclosed)
			}

			if formats.IsFile(string(r.input)) {
				checkConsistent(t, v)
				checkSameFacts(t, string(r.input))
			}
		})
	}
}

func TestRSANeedsNoGrantWithoutLists(t *testing.T) {
	w := newWorld(t)
	rsaSigned(2048, true, nil)(w)

	got := findingsOf(verdict.JudgeStandalone(w.c, nil, w.q))
	want := codes{verdict.NoListAsked}
	if !slices.Equal(got, want) {
		t.Errorf("JudgeStandalone finds %v, want %v", got, want)
	}
}

// checkSameFacts compares the verdict on a file alone with that under lists that are missing its issuer.
func checkSameFacts(t *testing.T, file string) {
	t.Helper()
	got := factsOf(judgeAlone(file, verdict.Request{}))
	want := factsOf(newWorld(t).shown().verdictOn([]byte(file)))
	if got != want {
		t.Errorf("alone:\n%s\nwant, as with lists:\n%s", got, want)
	}
}

// factsOf returns v as text, without the messages that are about the lists.
func factsOf(v *verdict.Verdict) string {
	facts := []any{v.Result, v.Credential, v.Claimed}
	for _, r := range v.Reasons {
		switch r.Finding {
		case verdict.IssuerInDoubt: // the file resembles an entry of the lists
		case verdict.IssuerNotEnrolled, verdict.NoListAsked:
			facts = append(facts, r.Code)
		case verdict.AlgorithmNotAccepted:
			if v.Claimed != nil { // only the RSA grant is missing, which stands for the enrolment
				r = verdict.IssuerNotEnrolled.Reason()
			}

			facts = append(facts, r.Code)
		default:
			facts = append(facts, r.Finding, r.Detail)
		}
	}

	return string(must(json.Marshal(facts)))
}
