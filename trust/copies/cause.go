package copies

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/hutong-project/hutong/trust/query"
)

// CauseOf returns the cause (加注件制作事由) of the copy that q requests. GB/T 36903 has no field for a
// receiver or a query, so the cause names both.
func CauseOf(q *query.Query) string {
	receiver := fmt.Sprintf("%s（%s）", q.Authority, q.From)
	if q.AuthorityName != "" {
		receiver = fmt.Sprintf("%s（%s，%s）", q.AuthorityName, q.Authority, q.From)
	}

	return fmt.Sprintf("仅供%s用于：%s；编号%s", receiver, q.Purpose, q.ID)
}

var causePattern = regexp.MustCompile(`^仅供(.+?)用于：(.+?)(?:；编号([0-9a-f]{32}))?$`)

// splitCause returns the parts of a cause for display. A cause in any other form is returned whole
// as the purpose.
func splitCause(cause string) (receiver, purpose, queryID string) {
	if m := causePattern.FindStringSubmatch(cause); m != nil {
		return m[1], m[2], m[3]
	}

	return "", cause, ""
}

const watermarkTitle = "加注件 Annotated copy"

// watermarkText returns the paragraphs of the watermark.
func watermarkText(opts Options) []string {
	watermark := []string{watermarkTitle, opts.Cause}
	if receiver, purpose, queryID := splitCause(opts.Cause); queryID != "" {
		codesStart := max(0, strings.LastIndex(receiver, "（")) // keep the codes on one line
		watermark = []string{
			watermarkTitle,
			"仅供" + receiver[:codesStart],
			receiver[codesStart:],
			"用于：" + purpose,
			"编号 " + queryID,
		}
	}

	return append(watermark, "有效期至 Valid until "+formatChinaTime(opts.ExpiresAt))
}
