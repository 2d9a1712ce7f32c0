package copies

import (
	"fmt"
	"regexp"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/ask"
	"github.com/hutong-project/hutong/trust/credential/identifier"
)

// A Cause is the content of 加注件制作事由. GB/T 36903 has no field for a receiver or a question, so the cause names both.
type Cause struct {
	Province trust.Province // of the receiver
	Receiver identifier.USCC
	Purpose  string
	Question string // its ID, which the holder's record of use also contains
}

// CauseOf returns the cause of the copy that q requests.
func CauseOf(q *ask.Question) Cause { return Cause{q.From, q.Authority, q.Purpose, q.ID} }

// String returns the text for the metadata and the visible mark.
func (c Cause) String() string {
	return fmt.Sprintf("仅供%s（%s）用于：%s；编号%s", c.Receiver, c.Province, c.Purpose, c.Question)
}

// The purpose is the only free text, so it cannot change how the other parts are read.
var causeText = regexp.MustCompile(`^仅供([0-9A-Z]{18})（([0-9A-Z]{2,6})）用于：(.+)；编号([0-9a-f]{32})$`)

// ParseCause is the inverse of String. It reports false for any other text.
func ParseCause(text string) (Cause, bool) {
	m := causeText.FindStringSubmatch(text)
	if m == nil {
		return Cause{}, false
	}
	return Cause{trust.Province(m[2]), identifier.USCC(m[1]), m[3], m[4]}, true
}
