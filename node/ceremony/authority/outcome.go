package authority

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/hutong-project/hutong/node/client"
	"github.com/hutong-project/hutong/trust"
)

// An ExpectedError is what send returns when the cluster expects another number.
type ExpectedError struct{ Number uint64 }

// Error names the number.
func (e *ExpectedError) Error() string { return fmt.Sprintf("the cluster expects number %d", e.Number) }

// Answer turns what a node answered to a batch into what Push goes by: nil, an *ExpectedError, a *trust.Refusal, or an
// error after which the batch may or may not have been taken.
func Outcome(err error) error {
	var problem *client.ProblemError
	if !errors.As(err, &problem) {
		return err
	}
	switch {
	case problem.Code == string(trust.WrongNumber) && problem.Expected > 0:
		return &ExpectedError{Number: problem.Expected}
	case problem.Status >= 400 && problem.Status < 500 && problem.Status != http.StatusTooManyRequests:
		return trust.Refuse(trust.RefusalCode(problem.Code), "%s", problem.Error())
	}
	return err
}

// ofSender reports whether a refusal is of who sends, and how: the token, the address or the key is the wrong one, or the cluster does
// not know the authority yet. It says
// nothing of what was sent, which the cluster may have taken before and may yet take.
func ofSender(outcome error) bool {
	refusal, refused := trust.AsRefusal(outcome)
	if !refused {
		return false
	}
	switch refusal.Code {
	case trust.UnknownKey, trust.UnknownAuthority, "unauthorized", "forbidden", "not-found", "method-not-allowed", "unsupported-media-type":
		return true
	}
	return false
}

// definite reports whether an outcome says that the cluster did not take a batch.
func definite(outcome error) bool {
	var expected *ExpectedError
	_, refused := trust.AsRefusal(outcome)
	return refused || errors.As(outcome, &expected)
}

func keyRefused(outcome error) bool {
	refusal, refused := trust.AsRefusal(outcome)
	return refused && refusal.Code == trust.UnknownKey
}
