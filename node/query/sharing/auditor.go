package sharing

import "github.com/hutong-project/hutong/trust/query"

// An Auditor records one request in the audit log. All its methods are called before the response
// is sent.
type Auditor interface {
	// RecordClient records the owner of the request's token.
	RecordClient(Client)
	// RecordQuery records q and returns the result of calling answer, or returns "try later"
	// without calling answer.
	RecordQuery(q *query.Query, answer func() query.Answer) query.Answer
	// RecordResult records the status in the head of an operation's response.
	RecordResult(operation string, status int)
}

type nopAuditor struct{}

func (nopAuditor) RecordClient(Client) {}
func (nopAuditor) RecordQuery(_ *query.Query, answer func() query.Answer) query.Answer {
	return answer()
}
func (nopAuditor) RecordResult(string, int) {}
