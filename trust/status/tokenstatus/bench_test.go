package tokenstatus_test

import (
	"math/rand/v2"
	"testing"

	"github.com/hutong-project/hutong/trust/status/tokenstatus"
)

// BenchmarkParse reads the costliest list: as many statuses as may be, and a few that are not valid.
func BenchmarkParse(b *testing.B) {
	l := sample()
	l.Packed = make([]byte, tokenstatus.MaxDecompressed)
	random := rand.New(rand.NewPCG(1, 2))
	for range l.Len() / 200 {
		l.Set(random.IntN(l.Len()), tokenstatus.Invalid)
	}
	for name, write := range map[string]func(tokenstatus.Signer) ([]byte, error){"JWT": l.JWT, "CWT": l.CWT} {
		token, err := write(tokenstatus.SM2Signer(newKey(b)))
		if err != nil {
			b.Fatal(err)
		}
		b.Run(name, func(b *testing.B) {
			b.SetBytes(int64(len(token)))
			for b.Loop() {
				if _, err := tokenstatus.Parse(token); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
