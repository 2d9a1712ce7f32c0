package route

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/access/login"
	"github.com/hutong-project/hutong/trust/progress"
)

// problemCode returns the code of the response for err, or "" for nil.
func problemCode(err error) string {
	if err == nil {
		return ""
	}

	problem, _ := ProblemOf(err)
	return problem.Code
}

func TestReadBody(t *testing.T) {
	const limit = 100
	for _, test := range []struct {
		name            string
		size            int
		readErr         error // follows the bytes
		announcedLength int64
		want            string
	}{
		{"the largest body", limit, io.EOF, limit, ""},
		{"one byte too many", limit + 1, io.EOF, -1, "too-large"},
		{"an announced gigabyte is not read", 0, io.ErrUnexpectedEOF, 1 << 30, "too-large"},
		{"the client disconnects", 10, io.ErrUnexpectedEOF, limit, "malformed"},
		{"the client stalls", 10, os.ErrDeadlineExceeded, limit, "upload-stalled"},
		{"the body is not the signed one", 10, login.ErrBodyMismatch, 10, problemCode(login.ErrBodyMismatch)},
	} {
		for _, quota := range []*BodyQuota{nil, NewBodyQuota(1<<20, 1<<20)} {
			c := newCall(
				io.MultiReader(strings.NewReader(strings.Repeat("x", test.size)), iotest.ErrReader(test.readErr)),
			)
			c.R.ContentLength = test.announcedLength

			_, err := c.ReadBody(quota, limit)
			if got := problemCode(err); got != test.want {
				t.Errorf("%s (with a quota: %t): ReadBody() = %q, want %q", test.name, quota != nil, got, test.want)
			}
		}
	}
}

func TestReadJSONTakesLocalTimes(t *testing.T) {
	c := newCall(strings.NewReader(`{"finished":"1970-01-01T08:00:07.5+08:00"}`))

	var got api.LossAcknowledgement
	if err := c.ReadJSON(nil, MaxSmallBodyBytes, &got); err != nil || got.Finished != 7 {
		t.Errorf("ReadJSON() = %+v, %v, want the seventh second", got, err)
	}
}

func TestJSONBodiesAreAudited(t *testing.T) {
	rt := Route{Policy: Anyone, Audit: AuditLookup, Handle: func(c *Call) error {
		var body struct{}
		if err := c.ReadJSON(nil, MaxSmallBodyBytes, &body); err != nil {
			return err
		}

		return c.WritePrivateJSON(body)
	}}
	audited := WithAuditBody(func(c *Call, _ any) { c.Audit.Note("body", "seen") }, []Route{rt})[0]

	for wantNotes, rt := range map[int]Route{0: rt, 2: audited} {
		auditLog := new(fakeAuditLog)
		response := serve(newGuard(auditLog), rt, httptest.NewRequest(http.MethodPost, "/", strings.NewReader("{}")))
		if got := auditLog.entries[0].About; len(got) != wantNotes {
			t.Errorf("About = %q, want %d items", got, wantNotes)
		}

		if got := response.Header().Get("Cache-Control"); got != "no-store" {
			t.Errorf("Cache-Control = %q, want no-store", got)
		}
	}
}

// enrolledTokens also finds an owner by digest, as a node does for certificates.
type enrolledTokens struct {
	fakeTokens
	byDigest fakeTokens
}

func (e enrolledTokens) ByDigest(digest string) (access.Principal, error) {
	return e.byDigest.Principal(digest)
}

// An authority's entry is edited after the policy was checked, during a long upload or download.
func TestAccessIsCheckedAgain(t *testing.T) {
	original := access.Principal{Name: "li", Authority: "11310000002420084Y"}
	enrolled := original
	enrolled.Digest = "0a1b"

	for _, test := range []struct {
		name   string
		caller access.Principal
		tokens access.Authenticator // after the edit
		want   error
	}{
		{"nothing has changed", enrolled, fakeTokens{"token": enrolled}, nil},
		{"an anonymous caller", access.Principal{}, fakeTokens{}, nil},
		{"the token was removed", original, fakeTokens{}, access.ErrUnknownToken},
		{
			"the officer moved to a different authority", original,
			fakeTokens{"token": {Name: "li", Authority: "11440000MB2D02159E"}}, access.ErrUnknownToken,
		},
		{
			"the authority became a requester", original,
			fakeTokens{"token": {Name: "li", Role: access.RoleRequester, Office: original.Authority}},
			access.ErrUnknownToken,
		},
		{"a certificate outlasts its ticket", enrolled, enrolledTokens{byDigest: fakeTokens{"0a1b": enrolled}}, nil},
		{
			"the certificate was removed",
			enrolled,
			enrolledTokens{fakeTokens: fakeTokens{"token": enrolled}},
			access.ErrUnknownToken,
		},
		{"a session has no digest", original, enrolledTokens{fakeTokens: fakeTokens{"token": original}}, nil},
	} {
		c := newCall(strings.NewReader(strings.Repeat("x", progress.Step)))
		c.R.Header.Set("Authorization", "Bearer token")
		c.Principal = test.caller
		c.authenticator = test.tokens

		if _, err := c.ReadBody(NewBodyQuota(1<<20, 1<<20), 1<<20); !errors.Is(err, test.want) {
			t.Errorf("%s: ReadBody() = %v, want %v", test.name, err, test.want)
		}

		if _, err := c.NewDownloadWriter().Write([]byte("a backup")); !errors.Is(err, test.want) {
			t.Errorf("%s: Write() = %v, want %v", test.name, err, test.want)
		}
	}
}

func TestIdempotencyKey(t *testing.T) {
	longest := strings.Repeat("k", 64)
	for _, test := range []struct {
		name           string
		values         []string
		want, wantCode string
	}{
		{"no key", nil, "", ""},
		{"the longest key", []string{longest}, longest, ""},
		{"a longer key", []string{longest + "k"}, "", "malformed"},
		{"an empty key", []string{""}, "", "malformed"},
		{"two keys", []string{"a", "b"}, "", "malformed"},
	} {
		got, err := IdempotencyKey(&http.Request{Header: http.Header{"Idempotency-Key": test.values}})
		if got != test.want || problemCode(err) != test.wantCode {
			t.Errorf("%s: IdempotencyKey() = %q, %v, want %q, %q", test.name, got, err, test.want, test.wantCode)
		}
	}
}

func TestRespondIfNotModified(t *testing.T) {
	for tag, want := range map[string]bool{`"7"`: true, `"6"`: false, "": false} {
		c := newCall(nil)
		c.R.Header.Set("If-None-Match", tag)
		if got := c.RespondIfNotModified("7"); got != want {
			t.Errorf("RespondIfNotModified(7) for the tag %s = %t, want %t", tag, got, want)
		}
	}
}

func TestRestoreOffsetSign(t *testing.T) {
	for value, want := range map[string]string{
		"2031-11-22T16:00:00 08:00": "2031-11-22T16:00:00+08:00",
		"2031-11-22T16:00:00Z":      "2031-11-22T16:00:00Z",
		"2031-11-22 16:00":          "2031-11-22 16:00",
	} {
		if got := RestoreOffsetSign(value); got != want {
			t.Errorf("RestoreOffsetSign(%q) = %q, want %q", value, got, want)
		}
	}
}

func TestSearchHasAtMostEightWords(t *testing.T) {
	for count, want := range map[int]string{8: "", 9: "malformed"} {
		c := &Call{R: newRequest("/?search="+strings.Repeat("A+", count), "")}
		if _, err := c.SearchWords(); problemCode(err) != want {
			t.Errorf("SearchWords(%d words) = %v, want %q", count, err, want)
		}
	}
}
