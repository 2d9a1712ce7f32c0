//go:build release

package benchmarks

import (
	"path/filepath"
	"testing"

	"github.com/hutong-project/hutong/node/testbed/sample"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/qrcode"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// The size of a fixture.
const (
	fixtureIssuers      = 8
	fixtureCredentials  = 2048
	fixtureStatusEvents = 8192 // revocations of other credentials
	reinstatedEvery     = 16   // every 16th credential was suspended and reinstated
)

// A fixture is the registry of one province, with HT1 codes to verify.
type fixture struct {
	*sample.Province
	validCodes  []*document
	revokedCode *document
}

// startFixture returns a fixture that runs until tb ends.
func startFixture(tb testing.TB, issuerCount int) *fixture {
	province, err := sample.Open(tb.Context(), sample.Config{
		Dir:         filepath.Join(tb.TempDir(), "data"),
		IssuerCount: issuerCount,
		Neighbours:  []trust.Province{"330000", "440000"},
	})
	if err != nil {
		tb.Fatal(err)
	}

	closeAtEnd(tb, province.Close)
	f := &fixture{Province: province}
	f.revokeOtherCredentials(tb)
	f.issueCodes(tb)
	if err := f.WaitForHead(tb.Context()); err != nil {
		tb.Fatal(err)
	}

	return f
}

// closeAtEnd calls closeFunc when tb ends, and reports its error.
func closeAtEnd(tb testing.TB, closeFunc func() error) {
	tb.Cleanup(func() {
		if err := closeFunc(); err != nil {
			tb.Error(err)
		}
	})
}

func (f *fixture) revokeOtherCredentials(tb testing.TB) {
	handles := make([]trusttest.Handle, min(fixtureStatusEvents/len(f.Issuers), statuslog.MaxEvents))
	for i, issuer := range f.Issuers {
		for j := range handles {
			handles[j] = handleAt(uint64(i*len(handles) + j))
		}

		f.setStatus(tb, issuer, statuslog.StatusRevoked, handles...)
	}
}

func (f *fixture) issueCodes(tb testing.TB) {
	for i := range fixtureCredentials {
		issuer := f.Issuers[i%len(f.Issuers)]
		code := newCode(issuer)
		f.validCodes = append(f.validCodes, code)
		if i%reinstatedEvery == 0 {
			f.setStatus(tb, issuer, statuslog.StatusSuspended, code.handle)
			f.setStatus(tb, issuer, statuslog.StatusValid, code.handle)
		}
	}

	f.revokedCode = newCode(f.Issuers[0])
	f.setStatus(tb, f.Issuers[0], statuslog.StatusRevoked, f.revokedCode.handle)
}

func (f *fixture) setStatus(tb testing.TB, a *trusttest.Authority, s statuslog.Status, handles ...trusttest.Handle) {
	if _, err := f.SetStatus(tb.Context(), a, s, handles...); err != nil {
		tb.Fatal(err)
	}
}

func (f *fixture) judge(c *credential.Credential) *verdict.Verdict {
	tx := f.Registry.ReadTx()
	defer tx.Close()

	return verdict.Judge(tx.View, tx, c, verdict.Input{Now: now()})
}

// verifyCode decodes and judges an HT1 code, which must be valid.
func (f *fixture) verifyCode(code *document) error {
	return expectValid(f.judge(trusttest.Must(qrcode.Decode(code.text))))
}

// newLibraryWorkload returns the reference for verdicts on codes: the SM2 library alone verifies
// their signatures.
func (f *fixture) newLibraryWorkload() *workload {
	return newPerCoreWorkload(f.validCodes, (*document).verifyWithLibrary)
}
