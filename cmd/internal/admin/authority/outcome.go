package authority

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/trust"
)

// An ExpectedError reports that the cluster expects a different batch number.
type ExpectedError struct{ Number uint64 }

// Error names the number.
func (e *ExpectedError) Error() string { return fmt.Sprintf("the cluster expects number %d", e.Number) }

// Outcome converts a client error into the form that Push expects from its send function.
func Outcome(err error) error {
	var problem *client.ProblemError
	if !errors.As(err, &problem) {
		return err
	}

	switch {
	case problem.Code == string(trust.WrongNumber) && problem.Expected > 0:
		return &ExpectedError{Number: problem.Expected}
	case problem.Code == string(api.Replayed): // the first copy may have been accepted
		return err
	case errors.Is(err, api.ErrUploadStalled): // the node has not seen the batch, so it may be sent again
		return err
	case problem.Status == http.StatusUnauthorized:
		return trust.Refuse("unauthorized", "%s", problem.Error())
	case problem.Status >= 400 && problem.Status < 500 && problem.Status != http.StatusTooManyRequests:
		return trust.Refuse(trust.RefusalCode(problem.Code), "%s", problem.Error())
	}

	return err
}

// isSenderError reports whether a refusal concerns the sender: a wrong token, address or key, or an
// authority that is not listed yet. The cluster may have accepted the same content earlier, or may
// accept it later.
func isSenderError(outcome error) bool {
	refusal, refused := trust.AsRefusal(outcome)
	if !refused {
		return false
	}

	switch refusal.Code {
	case trust.UnknownKey, trust.UnknownAuthority, "unauthorized", "forbidden", "not-found", "method-not-allowed",
		"unsupported-media-type",
		api.CodeNodeOnly:
		return true
	}

	return false
}

// rejected reports whether the cluster certainly did not accept the batch.
func rejected(outcome error) bool {
	var expected *ExpectedError
	_, refused := trust.AsRefusal(outcome)
	return refused || errors.As(outcome, &expected)
}

func keyRefused(outcome error) bool {
	refusal, refused := trust.AsRefusal(outcome)
	return refused && refusal.Code == trust.UnknownKey
}
