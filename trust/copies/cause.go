package copies

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/hutong-project/hutong/trust/query"
)

// CauseOf returns the 加注件制作事由 of the copy that q requests. GB/T 36903 has no field for a
// receiver or a query, so it names both.
func CauseOf(q *query.Query) string {
	receiver := fmt.Sprintf("%s（%s）", q.Authority, q.From)
	if q.AuthorityName != "" {
		receiver = fmt.Sprintf("%s（%s，%s）", q.AuthorityName, q.Authority, q.From)
	}

	return fmt.Sprintf("仅供%s用于：%s；编号%s", receiver, q.Purpose, q.ID)
}

var causeText = regexp.MustCompile(`^仅供(.+?)用于：(.+?)(?:；编号([0-9a-f]{32}))?$`)

// splitCause returns the parts of a cause for display. A text of another form is all purpose.
func splitCause(cause string) (receiver, purpose, number string) {
	if m := causeText.FindStringSubmatch(cause); m != nil {
		return m[1], m[2], m[3]
	}

	return "", cause, ""
}

const watermarkTitle = "加注件 Annotated copy"

// watermarkText returns the paragraphs of the watermark.
func watermarkText(o Order) []string {
	watermark := []string{watermarkTitle, o.Cause}
	if receiver, purpose, number := splitCause(o.Cause); number != "" {
		codes := max(0, strings.LastIndex(receiver, "（")) // keep them on one line
		watermark = []string{
			watermarkTitle,
			"仅供" + receiver[:codes],
			receiver[codes:],
			"用于：" + purpose,
			"编号 " + number,
		}
	}

	return append(watermark, "有效期至 Valid until "+chinaTime(o.Until))
}
