package identifier

import (
	"strings"

	"github.com/hutong-project/hutong/trust/encoding/characters"
)

// CheckCharacter returns the ISO/IEC 7064 MOD 37,36 (GB/T 17710-2008) check character of body. It
// reports false unless body consists of 0-9 and A-Z and is not empty. The check detects every
// single substitution and almost every adjacent transposition.
func CheckCharacter(body string) (byte, bool) {
	p := 36
	for i := range len(body) {
		v := strings.IndexByte(base36, body[i])
		if v < 0 {
			return 0, false
		}

		if p = (p + v) % 36; p == 0 {
			p = 36
		}

		p = p * 2 % 37
	}

	return base36[(37-p)%36], body != ""
}

const base36 = characters.Digits + characters.Upper

func isDigits(s string) bool { return characters.ConsistsOf(s, characters.Digits, len(s)) }
func isBase36(s string) bool { return characters.ConsistsOf(s, base36, len(s)) }
