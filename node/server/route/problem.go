package route

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"regexp"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/access/session"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

// A ProblemError is an error that carries its own response.
type ProblemError struct{ api.Problem }

func (e *ProblemError) Error() string { return e.Title }

// The errors that are returned by several features or by the server itself.
var (
	errNotOperator                  = Forbidden("This requires an operator's access token")
	ErrWrongAuthority               = Forbidden("The access token belongs to another authority")
	errNotAuthorityOrOperator       = Forbidden("This requires the access token of an authority or an operator")
	errNotAuthorityOrHolderPlatform = Forbidden("This requires the access token of an authority or of the holder platform")
	ErrMethodNotAllowed             = NewProblem(http.StatusMethodNotAllowed, "method-not-allowed",
		"Method not allowed", "")
	ErrUploadStalled = NewProblem(http.StatusRequestTimeout, api.CodeUploadStalled,
		"The upload has stalled; check the network and try again", "")
	ErrNoSubjectKey = NewProblem(http.StatusConflict, "no-subject-key",
		"The province does not keep statuses by identifier, because its trust list names no subject key", "")
	ErrSubjectKeyMissing = Unavailable("subject-key-missing", "This node does not have the province's subject keys yet")
	errUnknownOutcome    = Unavailable("unknown-outcome",
		"The request may or may not have taken effect; send it again unchanged")
	ErrInternal = NewProblem(http.StatusInternalServerError, "internal", "Internal error; see the node's log", "")
)

// statusByRefusalCode maps refusal codes to HTTP statuses. The default is 422.
var statusByRefusalCode = map[trust.RefusalCode]int{
	trust.TooLarge:              http.StatusRequestEntityTooLarge,
	trust.Malformed:             http.StatusBadRequest,
	trust.BadSignature:          http.StatusForbidden,
	trust.UnknownKey:            http.StatusForbidden,
	trust.ThresholdMissed:       http.StatusForbidden,
	trust.ForeignProvince:       http.StatusForbidden,
	trust.UnknownProvince:       http.StatusForbidden,
	trust.UnknownAuthority:      http.StatusForbidden,
	trust.Rollback:              http.StatusConflict,
	trust.FastForward:           http.StatusConflict,
	trust.WrongEpoch:            http.StatusConflict,
	trust.WrongNumber:           http.StatusConflict,
	trust.WrongSuccession:       http.StatusConflict,
	trust.Equivocation:          http.StatusConflict,
	trust.NotPinned:             http.StatusConflict,
	trust.NotReady:              http.StatusServiceUnavailable,
	trust.KeyReused:             http.StatusConflict,
	trust.BadToken:              http.StatusForbidden,
	trust.UnknownMember:         http.StatusNotFound,
	trust.MemberExists:          http.StatusConflict,
	trust.NoQuorum:              http.StatusConflict,
	trust.HoldsRecords:          http.StatusConflict,
	trust.Behind:                http.StatusConflict,
	trust.UnauthenticatedLeaves: http.StatusConflict,
	api.CodeLocksOut:            http.StatusConflict,
	api.CodeWrongSignature:      http.StatusUnauthorized,
	api.CodeWrongAudience:       http.StatusUnauthorized,
	api.CodeReplayed:            http.StatusUnauthorized,
	api.CodeStaleChallenge:      http.StatusUnauthorized,
	api.CodeWrongTime:           http.StatusUnauthorized,
	api.CodeLoginLimited:        http.StatusTooManyRequests,
	state.Conflict:              http.StatusConflict,
	state.SameOfficer:           http.StatusForbidden,
	state.ApprovalRequired:      http.StatusForbidden,
	state.QuotaUsed:             http.StatusTooManyRequests,
}

// errorResponses maps errors of other packages to responses. The first match wins.
// ErrUnknownOutcome is first because it wraps its cause, and the response for the cause would claim
// that the request had no effect.
var errorResponses = []struct {
	err      error
	response *ProblemError
}{
	{consensus.ErrUnknownOutcome, errUnknownOutcome},
	{consensus.ErrNoLeader, Unavailable("no-leader", "The cluster has no leader; try again")},
	{consensus.ErrBusy, Unavailable("busy", "Too many requests are in progress; try again")},
	{consensus.ErrClosed, Unavailable("stopping", "The node is stopping")},
	{consensus.ErrStopped, Unavailable("stopping", "The node has stopped itself")},
	{sm2sig.ErrUnavailable, Unavailable("not-ready", "The key server is unavailable; try again")},
	{context.Canceled, errUnknownOutcome}, // the client has disconnected
	{context.DeadlineExceeded, errUnknownOutcome},
	{
		session.ErrSessionEnded,
		NewProblem(http.StatusUnauthorized, "session-ended", "The session has ended; sign in again", ""),
	},
	{
		access.ErrUnknownCertificate,
		NewProblem(http.StatusUnauthorized, "unknown-certificate", "The certificate is not enrolled", ""),
	},
	{
		access.ErrCertificateExpired,
		NewProblem(http.StatusUnauthorized, "certificate-expired", "The certificate has expired or is not yet valid",
			""),
	},
	{
		access.ErrCertificateRequired,
		NewProblem(http.StatusUnauthorized, "certificate-required", "People must sign in with a certificate", ""),
	},
	{session.ErrPersonRequired, NewProblem(http.StatusForbidden, "machine", "Only a person may do this", "")},
	{access.ErrUnknownToken, NewProblem(http.StatusUnauthorized, "unauthorized", "The access token is not known", "")},
}

// ProblemOf returns the response for err. An unexpected error becomes a plain 500.
func ProblemOf(err error) (p api.Problem, unexpected bool) {
	if numberErr, ok := errors.AsType[*consensus.BatchNumberError](err); ok {
		p = NewProblem(http.StatusConflict, string(trust.WrongNumber), "Unexpected batch number", err.Error()).Problem
		p.Expected = numberErr.Expected
		return p, false
	}

	if refusal, ok := trust.AsRefusal(err); ok {
		return NewProblem(cmp.Or(statusByRefusalCode[refusal.Code], http.StatusUnprocessableEntity),
			string(refusal.Code), "Refused", refusal.Detail).Problem, false
	}

	if tooLargeErr, ok := errors.AsType[*http.MaxBytesError](err); ok {
		detail := fmt.Sprintf("must be at most %d bytes", tooLargeErr.Limit)
		return NewProblem(http.StatusRequestEntityTooLarge, string(trust.TooLarge), "The body is too large",
			detail).Problem, false
	}

	for _, mapping := range errorResponses {
		if errors.Is(err, mapping.err) {
			return mapping.response.Problem, false
		}
	}

	if problemErr, ok := errors.AsType[*ProblemError](err); ok {
		return problemErr.Problem, false
	}

	return ErrInternal.Problem, true
}

// NewProblem returns an error with its own response. A feature declares its errors with it.
// docs/formats/http.md lists the codes.
func NewProblem(status int, code, title, detail string) *ProblemError {
	return &ProblemError{
		api.Problem{Type: "urn:hutong:problem:" + code, Title: title, Status: status, Detail: detail, Code: code},
	}
}

// NotFound returns the error for a 404 response.
func NotFound(title string) error { return NewProblem(http.StatusNotFound, "not-found", title, "") }

// Forbidden returns the error for a 403 response.
func Forbidden(title string) error { return NewProblem(http.StatusForbidden, "forbidden", title, "") }

// UnsupportedMediaType returns the error for a 415 response.
func UnsupportedMediaType(title string) error {
	return NewProblem(http.StatusUnsupportedMediaType, "unsupported-media-type", title, "")
}

// Unavailable returns the error for a 503 response.
func Unavailable(code, title string) *ProblemError {
	return NewProblem(http.StatusServiceUnavailable, code, title, "")
}

// quotedInputPattern matches the parts of a parser's message that repeat its input.
var quotedInputPattern = regexp.MustCompile(`"(\\.|[^"\\])*"`)

// Malformed turns a parse error into a refusal and removes quoted input, which may be personal
// data. field optionally names the JSON field. It returns nil for nil.
func Malformed(field string, err error) error {
	if err == nil {
		return nil
	}

	text := err.Error()
	if r, ok := trust.AsRefusal(err); ok {
		text = r.Detail
	}

	if field != "" {
		text = field + ": " + text
	}

	return trust.Refuse(trust.Malformed, "%s", quotedInputPattern.ReplaceAllString(text, "…"))
}

// WriteProblem sends problem in the language of the request.
func WriteProblem(w http.ResponseWriter, r *http.Request, problem api.Problem) {
	Translate(w, r, &problem.Title, &problem.Detail)
	body, err := strictjson.Marshal(problem)
	if err != nil {
		http.Error(w, problem.Title, problem.Status)
		return
	}

	w.Header().Set("Content-Type", "application/problem+json")
	if problem.Status == http.StatusServiceUnavailable || problem.Status == http.StatusTooManyRequests {
		w.Header().Set("Retry-After", "1")
	}

	if problem.Status == http.StatusUnauthorized {
		w.Header().Set("WWW-Authenticate", `Bearer realm="hutong"`)
	}

	w.WriteHeader(problem.Status)
	_, _ = w.Write(body)
}

// LoggedProblem returns the response for err and logs an unexpected error. The log line names the
// route, never the body.
func LoggedProblem(log *slog.Logger, pattern string, err error) api.Problem {
	p, unexpected := ProblemOf(err)
	if unexpected {
		log.Error("handling a request", "route", pattern, "error", err)
	}

	return p
}
