package names_test

import (
	"testing"
	"unicode"

	"golang.org/x/text/unicode/norm"

	"github.com/hutong-project/hutong/trust/names"
)

// Two Han characters have the same key exactly if they have the same NFKC form.
func TestHanAgainstNorm(t *testing.T) {
	for r := rune(0x2e80); r < 0x40000; r++ {
		s := string(r)

		// not Hangzhou numerals
		if (unicode.Is(unicode.Ideographic, r) && (r < 0x3038 || r > 0x303a)) || unicode.Is(unicode.Radical, r) {
			if got, want := names.Key(s), norm.NFKC.String(s); got != want {
				t.Errorf("Key(%U) = %+q, want %+q", r, got, want)
			}
		}
	}
}
