package identifier

import (
	"strings"

	"github.com/hutong-project/hutong/trust/characters"
)

// CheckCharacter returns the check character of body by ISO/IEC 7064 MOD 37,36 (GB/T 17710-2008), and false if body
// is empty or has other characters than 0-9 and A-Z. It finds every single substitution and every exchange of
// neighbours.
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

func isDigits(s string) bool { return characters.Only(s, characters.Digits, len(s)) }
func isBase36(s string) bool { return characters.Only(s, base36, len(s)) }
