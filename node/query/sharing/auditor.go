package sharing

import "github.com/hutong-project/hutong/trust/query"

// An Auditor follows one request for the audit log. All calls precede the response.
type Auditor interface {
	// Identified names the owner of the request's token.
	Identified(Client)
	// Asked returns the result of answer, or "try later" without calling it.
	Asked(q *query.Query, answer func() query.Answer) query.Answer
	// Concluded reports the status in the head of an operation's answer.
	Concluded(operation string, status int)
}

type noAuditor struct{}

func (noAuditor) Identified(Client)                                             {}
func (noAuditor) Asked(_ *query.Query, answer func() query.Answer) query.Answer { return answer() }
func (noAuditor) Concluded(string, int)                                         {}
