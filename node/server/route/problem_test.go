package route

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/trust"
)

// TestUnknownOutcomeStaysUnknown checks that the cause of an unknown outcome does not change the
// response.
func TestUnknownOutcomeStaysUnknown(t *testing.T) {
	for _, cause := range []error{
		consensus.ErrStopped, consensus.ErrClosed, consensus.ErrNoLeader, consensus.ErrBusy, context.DeadlineExceeded,
	} {
		err := fmt.Errorf("appending: %w: %w", consensus.ErrUnknownOutcome, cause)
		p, shouldLog := ProblemOf(err)
		if p.Code != "unknown-outcome" {
			t.Errorf("ProblemOf(%v): Code = %q, want unknown-outcome", err, p.Code)
		}

		if p.Status != 503 {
			t.Errorf("ProblemOf(%v): Status = %v, want 503", err, p.Status)
		}

		if shouldLog {
			t.Errorf("ProblemOf(%v): shouldLog = true, want false", err)
		}
	}
}

// The statuses and codes are those of docs/formats/http.md.
func TestProblemResponses(t *testing.T) {
	for _, test := range []struct {
		name       string
		err        error
		wantStatus int
		wantText   string
		wantHeader string
	}{
		{"a wrong token", access.ErrUnknownToken, 401, `"unauthorized"`, "WWW-Authenticate"},
		{"a forged batch", trust.Refuse(trust.BadSignature, "forged"), 403, `"bad-signature"`, ""},
		{"an unknown licence", NotFound("No such licence"), 404, `"not-found"`, ""},
		{"a skipped batch", &consensus.BatchNumberError{Got: 9, Expected: 7}, 409, `"expected":7`, ""},
		{"a large body", &http.MaxBytesError{Limit: 10}, 413, `"too-large"`, ""},
		{"a wrong media type", UnsupportedMediaType("Send JSON"), 415, `"unsupported-media-type"`, ""},
		{"a batch from the future", trust.Refuse(trust.FromFuture, "tomorrow"), 422, `"from-future"`, ""},
		{"too many objections", trust.Refuse("quota-used", "used up"), 429, `"quota-used"`, "Retry-After"},
		{"an unexpected error", errors.New("SECRET"), 500, `"internal"`, ""},
		{"an election", fmt.Errorf("SECRET: %w", consensus.ErrNoLeader), 503, `"no-leader"`, "Retry-After"},
	} {
		problem, isUnexpected := ProblemOf(test.err)
		if isUnexpected != (test.wantStatus == 500) {
			t.Errorf("%s: unexpected = %t, want true only for status 500", test.name, isUnexpected)
		}

		response := httptest.NewRecorder()
		WriteProblem(response, httptest.NewRequest(http.MethodGet, "/", nil), problem)
		if response.Code != test.wantStatus {
			t.Errorf("%s: status = %d, want %d", test.name, response.Code, test.wantStatus)
		}

		if body := response.Body.String(); !strings.Contains(body, test.wantText) || strings.Contains(body, "SECRET") {
			t.Errorf("%s: body = %s, want %s and no internal text", test.name, body, test.wantText)
		}

		for _, header := range []string{"WWW-Authenticate", "Retry-After"} {
			if got, want := response.Header().Get(header) != "", header == test.wantHeader; got != want {
				t.Errorf("%s: has the header %s = %t, want %t", test.name, header, got, want)
			}
		}
	}
}

func TestMalformedDoesNotRepeatPersonalData(t *testing.T) {
	for _, test := range []struct {
		field string
		err   error
		want  string
	}{
		{"", errors.New(`unknown member "张\"三"`), "unknown member …"},
		{"holder", trust.Refuse(trust.TooLarge, `"张三" is too long`), "holder: … is too long"},
	} {
		refusal, ok := trust.AsRefusal(Malformed(test.field, test.err))
		if !ok || refusal.Code != trust.Malformed || refusal.Detail != test.want {
			t.Errorf("Malformed(%q, %v) = %v, want malformed: %s", test.field, test.err, refusal, test.want)
		}
	}
}
