package verdict_test

import (
	"crypto/rand"
	"fmt"
	"testing"

	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/verdict"
)

// BenchmarkRoots shows that the number of national roots hardly affects a verdict, even for an
// unlisted signer, whose path is searched for each verdict. 64 and 256 are the limits of formats 1
// and 2.
func BenchmarkRoots(b *testing.B) {
	resultsBySigner := map[string]verdict.Result{"listed": verdict.Valid, "unlisted": verdict.Indeterminate}
	for _, rootCount := range []int{64, 256} {
		for signer, want := range resultsBySigner {
			b.Run(fmt.Sprintf("signer=%s/roots=%d", signer, rootCount), func(b *testing.B) {
				w := newWorld(b)
				for i := len(w.national.Roots); i < rootCount; i++ {
					template := certs.Template{CommonName: fmt.Sprint("root ", i), IsCA: true}
					template.NotBefore, template.NotAfter = certStart, certEnd
					root := must(certs.CreateSelfSigned(rand.Reader, template, must(sm2sig.Generate(rand.Reader))))
					w.national.Roots = append(w.national.Roots, root)
				}

				if signer == "unlisted" {
					unlisted := newCertifiedSigner("局", unenrolled)
					claims := defaultClaims()
					claims.Authority = unenrolled
					w.cred = w.issueCode(claims, unlisted.Key, unlisted.Certificate.Raw)
				}

				view := w.view()
				for b.Loop() {
					if v := verdict.Judge(view, &w.log, w.cred, w.input); v.Result != want {
						b.Fatalf("Judge() = %s %v, want %s", v.Result, findingsOf(v), want)
					}
				}
			})
		}
	}
}
