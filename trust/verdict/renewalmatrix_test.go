//go:build integration

package verdict_test

import (
	"crypto/rand"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/status/revocation"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

// renewalResultsFile has the expected results. After a deliberate change of the rules, run
// TestRenewalMatrix with HUTONG_RECORD_RENEWALS=1, and review the difference.
const renewalResultsFile = "testdata/renewals.txt"

var (
	renewalStartsAt = issuedAt - 2*day
	crlEntryAt      = issuedAt - day
)

const notInCRL certs.Reason = 7 // RFC 5280 does not use this value

// renewalReasons are the columns of renewalResultsFile: no entry, and then each reason of RFC 5280.
var renewalReasons = []certs.Reason{notInCRL, 0, 1, 2, 3, 4, 5, 6, 9, 10}

// A renewalCase is a file of an authority whose old certificate is listed, and has been renewed.
type renewalCase struct {
	hasSameKey, hasSameExpiry, isListed bool // about the renewal
	carriesNew, crlNamesNew             bool
	sealedAt                            trust.Time
}

func allRenewalCases() (cases []renewalCase) {
	for bits := range 1 << 5 {
		for _, sealedAt := range []trust.Time{renewalStartsAt - day, crlEntryAt - 1, crlEntryAt} {
			cases = append(cases, renewalCase{
				hasSameKey:    bits&16 != 0,
				hasSameExpiry: bits&8 != 0,
				isListed:      bits&4 != 0,
				carriesNew:    bits&2 != 0,
				crlNamesNew:   bits&1 != 0,
				sealedAt:      sealedAt,
			})
		}
	}

	return cases
}

func either[T any](condition bool, ifTrue, ifFalse T) T {
	if condition {
		return ifTrue
	}

	return ifFalse
}

func (c renewalCase) String() string {
	return strings.Join([]string{
		either(c.hasSameKey, "same key", "new key"),
		either(c.hasSameExpiry, "same expiry", "later expiry"),
		either(c.isListed, "listed", "unlisted"),
		either(c.carriesNew, "carries new", "carries old"),
		either(c.crlNamesNew, "CRL names new", "CRL names old"),
		either(c.sealedAt < renewalStartsAt, "before the renewal",
			either(c.sealedAt < crlEntryAt, "before the entry", "after the entry")),
	}, ", ")
}

func (c renewalCase) judge(t *testing.T, reason certs.Reason) verdict.Result {
	k := keys()
	w := newWorld(t)
	w.policeAnchor().Certificate = newPoliceCert(certStart, either(c.hasSameExpiry, certEnd, certEnd-day))
	old := w.listedPoliceSigner()

	renewal := ofdtest.Identity{Key: either(c.hasSameKey, k.policeKey, k.leafKey)}
	template := certs.Template{CommonName: "police", NotBefore: renewalStartsAt, NotAfter: certEnd}
	der := must(certs.Issue(rand.Reader, template, renewal.Key.Public(), k.root, k.rootKey))
	renewal.Certificate = mustParseCert(der)
	w.useSealedOFD(func(o *ofdOptions) {
		o.signer = either(c.carriesNew, renewal, old)
		o.signedAt = c.sealedAt
	})
	if c.isListed {
		w.listSigner(police, renewal)
	}

	if reason != notInCRL {
		w.logEvent(shanghai, statuslog.CRLAuthority, 0, statuslog.Event{
			Kind:             statuslog.KindCertificate,
			Subject:          certificateSubject(either(c.crlNamesNew, renewal, old).Certificate.Raw),
			Status:           revocation.StatusOf(reason),
			SourceStatusCode: reason.String(),
			Effective:        crlEntryAt,
		})
	}

	return w.judge().Result
}

// isKeyInDoubt reports whether the CRL leaves open that the key which sealed the file was stolen.
func (c renewalCase) isKeyInDoubt(reason certs.Reason) bool {
	status := revocation.StatusOf(reason)
	isAdverse := status == statuslog.StatusRevoked || status == statuslog.StatusSuspended
	concernsKey := c.hasSameKey || c.carriesNew == c.crlNamesNew
	return reason != notInCRL && isAdverse && concernsKey
}

// TestRenewalMatrix crosses renewals with CRLs. Every result must be the recorded one, and no file
// may be valid if its key may be stolen.
func TestRenewalMatrix(t *testing.T) {
	if os.Getenv("HUTONG_RECORD_RENEWALS") != "" {
		recordRenewalResults(t)
		return
	}

	wantResults := map[string][]string{}
	for line := range strings.Lines(string(must(os.ReadFile(renewalResultsFile)))) {
		name, results, _ := strings.Cut(line, ":")
		wantResults[name] = strings.Fields(results)
	}

	for _, c := range allRenewalCases() {
		for i, reason := range renewalReasons {
			name := fmt.Sprintf("%s, %s", c, either(reason == notInCRL, "no entry", reason.String()))
			got := c.judge(t, reason)
			if want := verdict.Result(wantResults[c.String()][i]); got != want {
				t.Errorf("%s: got %s, want %s", name, got, want)
			}

			// The known limit: neither the list nor the file links the revoked serial number to the key.
			isRenewalUnseen := c.crlNamesNew && !c.isListed && !c.carriesNew
			if got == verdict.Valid && c.isKeyInDoubt(reason) && !isRenewalUnseen {
				t.Errorf("%s: valid, although the key may be stolen", name)
			}
		}
	}
}

func recordRenewalResults(t *testing.T) {
	var text []byte
	for _, c := range allRenewalCases() {
		text = fmt.Appendf(text, "%s:", c)
		for _, reason := range renewalReasons {
			text = fmt.Appendf(text, " %s", c.judge(t, reason))
		}

		text = append(text, '\n')
	}

	if err := os.WriteFile(renewalResultsFile, text, 0o600); err != nil {
		t.Fatal(err)
	}
}
