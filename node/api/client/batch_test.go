package client

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"

	"github.com/hutong-project/hutong/trust/verdict"
)

// A fakeNode answers in memory. It gets the number of lines in the request.
type fakeNode func(w http.ResponseWriter, lines int)

func (f fakeNode) RoundTrip(r *http.Request) (*http.Response, error) {
	body, err := io.ReadAll(r.Body)
	w := httptest.NewRecorder()
	f(w, len(bytes.Split(bytes.TrimSuffix(body, []byte("\n")), []byte("\n"))))
	return w.Result(), err
}

func responseLines(lines int) string {
	var all strings.Builder
	for n := range lines {
		fmt.Fprintf(&all, `{"line":%d,"verdict":{}}`+"\n", n+1)
	}

	return all.String()
}

func verifyBatchWithFakeNode(t *testing.T, node fakeNode, lines io.Reader) (string, error) {
	c, _ := New("http://node", Config{HTTP: &http.Client{Transport: node}})
	stream, err := c.VerifyBatch(t.Context(), verdict.Request{}, lines)
	if err != nil {
		return "", err
	}
	defer stream.Close()

	all, err := io.ReadAll(stream)
	return string(all), err
}

// TestBatchInParts checks that a large batch is split into several requests, that a part refused
// with 429 is retried, and that the line numbers continue across the parts.
func TestBatchInParts(t *testing.T) {
	const lineCount = 1202 // 1200 long lines, an empty one, and "last"

	synctest.Test(t, func(t *testing.T) {
		requests := 0
		got, err := verifyBatchWithFakeNode(t, func(w http.ResponseWriter, lines int) {
			requests++
			if requests == 2 {
				w.WriteHeader(http.StatusTooManyRequests)
				fmt.Fprint(w, `{"type":"about:blank","title":"x","status":429,"code":"too-many-requests"}`)
				return
			}

			fmt.Fprint(w, responseLines(lines))
		}, strings.NewReader(strings.Repeat(strings.Repeat("x", 999)+"\n", 1200)+"\nlast"))
		if err != nil {
			t.Fatalf("VerifyBatch(): %v", err)
		}

		if got != responseLines(lineCount) {
			t.Errorf("VerifyBatch(): got %d bytes, want %d numbered lines", len(got), lineCount)
		}

		if requests < 4 {
			t.Errorf("VerifyBatch(): requests = %v, want at least 4", requests)
		}
	})
}

// However a batch ends early, the caller gets the whole responses and then an error.
func TestBatchAborted(t *testing.T) {
	for name, end := range map[string]string{
		"by the node": `{"line":3,"error":{"type":"about:blank","title":"x","status":400,"code":"malformed"},"aborted":true}` +
			"\n",
		"between lines":   "",
		"within a line":   `{"line":3,"verd`,
		"a line is lost":  `{"line":4,"verdict":{}}` + "\n",
		"by another page": "<html>\n",
	} {
		got, err := verifyBatchWithFakeNode(
			t,
			func(w http.ResponseWriter, _ int) { fmt.Fprint(w, responseLines(2)+end) },
			strings.NewReader("a\nb\nc\n"),
		)
		_, isProblem := errors.AsType[*ProblemError](err)
		if got != responseLines(2) {
			t.Errorf("%s: VerifyBatch() = %q, want two responses", name, got)
		}

		if err == nil {
			t.Errorf("%s: VerifyBatch() succeeded, want an error", name)
		}

		if want := name == "by the node"; isProblem != want {
			t.Errorf("%s: error %v is a ProblemError: %t, want %t", name, err, isProblem, want)
		}
	}

	broken := io.MultiReader(strings.NewReader("a\nb\nhalf"), iotest.ErrReader(io.ErrClosedPipe))
	got, err := verifyBatchWithFakeNode(t, func(w http.ResponseWriter, lines int) {
		fmt.Fprint(w, responseLines(lines))
	}, broken)
	if got != responseLines(2) || !errors.Is(err, io.ErrClosedPipe) {
		t.Errorf("VerifyBatch(a broken input) = %q, %v, want two responses and its error", got, err)
	}
}
