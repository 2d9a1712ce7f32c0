package remote

import (
	"errors"
	"net/http"

	"github.com/hutong-project/hutong/node/api/client"
)

// ErrLogChanged is returned when the log has changed since a pass made its decisions. The next pass
// decides again.
var ErrLogChanged = errors.New("the authority's log changed while the connector was sending; another connector may be running")

// ErrApprovalRequired is returned when the cluster wants a second officer for the table's changes.
// They stay pending, and no issuer heartbeat is sent until the cluster accepts them.
var ErrApprovalRequired = errors.New("the cluster wants a second officer for the table's changes; the connector needs a program's token (`hutong province access add --machine`)")

// A transientError is a failure of the node or the source, which is not the fault of any one authority.
type transientError struct{ error }

func (e transientError) Unwrap() error { return e.error }

// MarkTransient marks err as a failure of the node or the source.
func MarkTransient(err error) error { return transientError{err} }

// IsTransient reports whether err is a failure of the node or the source, and not of any one authority.
func IsTransient(err error) bool { return errors.As(err, new(transientError)) }

// markIfNodeFailed makes the error of a request a transientError, unless the node has refused the request.
func markIfNodeFailed(err error) error {
	problem, isProblem := errors.AsType[*client.ProblemError](err)
	isRefusal := isProblem && problem.Status < http.StatusInternalServerError &&
		problem.Status != http.StatusTooManyRequests
	if err == nil || isRefusal {
		return err
	}

	return transientError{err}
}

func isNodeBusy(err error) bool {
	problem, ok := errors.AsType[*client.ProblemError](err)
	return ok && (problem.Status == http.StatusTooManyRequests || problem.Status == http.StatusServiceUnavailable)
}

// IsTokenRefused reports whether the node does not accept the token of a request.
func IsTokenRefused(err error) bool {
	problem, ok := errors.AsType[*client.ProblemError](err)
	return ok && (problem.Status == http.StatusUnauthorized || problem.Status == http.StatusForbidden)
}

func hasProblemCode[C ~string](err error, code C) bool {
	p, ok := errors.AsType[*client.ProblemError](err)
	return ok && p.Code == string(code)
}
