package verdict_test

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/trusttest/conformance"
	"github.com/hutong-project/hutong/trust/verdict"
)

// TestConformanceProvincialCAs checks that real provincial CAs vouch only for listed subjects whose certificates they issued.
func TestConformanceProvincialCAs(t *testing.T) {
	files, err := filepath.Glob(filepath.Join(conformance.Dir(t), "certs", "*.pem"))
	if err != nil {
		t.Fatal(err)
	}
	var roots [][]byte
	var cas []*certs.Certificate
	for _, file := range files {
		found := must(certs.ParsePEM(must(os.ReadFile(file))))
		for _, c := range found {
			if bytes.Equal(c.RawIssuer, c.RawSubject) {
				roots = append(roots, c.Raw)
			} else {
				cas = append(cas, c)
			}
		}
	}
	if len(roots) == 0 || len(cas) == 0 {
		t.Skip("no genuine root and CA certificates")
	}
	for _, ca := range cas {
		for _, subjects := range [][]string{{}, {police}} {
			w := newWorld(t)
			w.national.Roots = append(slices.Clone(w.national.Roots), roots...)
			genuine := anchor("genuine", police, ca.Raw)
			genuine.Subjects = subjects
			w.lists[shanghai].Anchors = append([]list.Anchor{genuine}, w.lists[shanghai].Anchors...)
			sortGenuine(w)
			for _, chain := range [][][]byte{nil, {keys().leaf}} {
				c := claims()
				c.Anchor = "genuine"
				w.c = w.issue(c, keys().leafKey, chain...)
				if v := w.judge(); v.Result == verdict.Valid || !v.Has(verdict.IssuerInDoubt) {
					t.Errorf("%s with %d subjects, %d carried: %s %v, want the issuer in doubt", ca.SubjectText, len(subjects), len(chain), v.Result, codesOf(v))
				}
			}
			if v := newWorldJudged(w); v.Result != verdict.Valid {
				t.Errorf("another anchor beside %s: %s %v, want valid", ca.SubjectText, v.Result, codesOf(v))
			}
		}
	}
}

func sortGenuine(w *world) {
	slices.SortFunc(w.lists[shanghai].Anchors, func(a, b list.Anchor) int { return bytes.Compare([]byte(a.ID), []byte(b.ID)) })
}

// newWorldJudged judges the ordinary credential in w.
func newWorldJudged(w *world) *verdict.Verdict {
	w.c = w.issue(claims(), keys().policeKey)
	return w.judge()
}
