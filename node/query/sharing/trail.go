package sharing

import "github.com/hutong-project/hutong/trust/ask"

// A Trail follows one request for the audit log. All calls precede the response.
type Trail interface {
	// Identified names the owner of the request's token.
	Identified(Client)
	// Asked returns the result of answer, or "try later" without calling it.
	Asked(q *ask.Question, answer func() ask.Answer) ask.Answer
	// Concluded reports the status in the head of an operation's answer.
	Concluded(operation string, status int)
}

type noTrail struct{}

func (noTrail) Identified(Client)                                          {}
func (noTrail) Asked(_ *ask.Question, answer func() ask.Answer) ask.Answer { return answer() }
func (noTrail) Concluded(string, int)                                      {}
