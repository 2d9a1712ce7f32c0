package console_test

import (
	"compress/gzip"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/server/console"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

func TestHandler(t *testing.T) {
	h := console.New()
	getAndAssertStatus := func(path, header, value string, want int) *httptest.ResponseRecorder {
		t.Helper()
		w := httptest.NewRecorder()
		r := httptest.NewRequest(http.MethodGet, console.Path+path, nil)
		r.Header.Set(header, value)
		h.ServeHTTP(w, r)
		if w.Code != want {
			t.Fatalf("GET %s = %d, want %d", path, w.Code, want)
		}

		if policy := w.Header().Get("Content-Security-Policy"); policy != console.ContentSecurityPolicy {
			t.Fatalf("GET %s has the policy %q, want the console's", path, policy)
		}

		return w
	}

	plain := getAndAssertStatus("", "Accept-Encoding", "gzip;q=0", http.StatusOK)
	packed := getAndAssertStatus("", "Accept-Encoding", "deflate, gzip", http.StatusOK)
	got := trusttest.Must(io.ReadAll(trusttest.Must(gzip.NewReader(packed.Body))))
	if string(got) != plain.Body.String() {
		t.Error("the compressed page differs from the plain one")
	}

	getAndAssertStatus("", "If-None-Match", plain.Header().Get("ETag"), http.StatusNotModified)
	getAndAssertStatus("console.css", "If-None-Match", plain.Header().Get("ETag"), http.StatusOK)
	for _, path := range []string{"lib/", "../console.go", "missing.html"} {
		getAndAssertStatus(path, "Accept", "*/*", http.StatusNotFound)
	}
}

func TestScriptsParseNoMarkup(t *testing.T) {
	sinks := regexp.MustCompile(`\.(innerHTML|outerHTML|insertAdjacentHTML|createContextualFragment)\b|document\.write`)
	files := os.DirFS("static")
	err := fs.WalkDir(files, ".", func(name string, _ fs.DirEntry, err error) error {
		if strings.HasSuffix(name, ".js") {
			if sink := sinks.Find(trusttest.Must(fs.ReadFile(files, name))); sink != nil {
				t.Errorf("%s uses %s; use lib/dom.js", name, sink)
			}
		}

		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

// TestNotesAreNotWarnings checks the codes by which the page recognizes a reason that needs no action.
func TestNotesAreNotWarnings(t *testing.T) {
	doNothing := verdict.Timestamped.Reason().Advice
	var codes []string
	for _, r := range verdict.AllReasons() {
		if r.Advice == doNothing {
			codes = append(codes, strconv.Quote(string(r.Code)))
		}
	}

	want := "const informationalCodes = [" + strings.Join(slices.Compact(codes), ", ") + "];"
	if !strings.Contains(string(trusttest.Must(os.ReadFile("static/lib/verdict.js"))), want) {
		t.Errorf("lib/verdict.js is missing the line %s", want)
	}
}

func TestMenuHasTheFixedReasons(t *testing.T) {
	_, script, _ := strings.Cut(string(trusttest.Must(os.ReadFile("static/issue/labels.js"))), "reasonTerms = [\n")
	menu, _, _ := strings.Cut(script, "];")
	var terms []string
	for _, match := range regexp.MustCompile(`\["(.+?)",`).FindAllStringSubmatch(menu, -1) {
		terms = append(terms, match[1])
	}

	if !slices.Equal(terms, statement.Reasons) {
		t.Errorf("the menu has %q, want %q", terms, statement.Reasons)
	}
}

// An address that starts at the root fails when a proxy serves the node under a path.
func TestAddressesAreRelative(t *testing.T) {
	absolute := regexp.MustCompile("[\"'`(]/(v1|console|readyz|livez|metrics)\\b|(href|src|action)=\"/|location\\.origin")
	files := os.DirFS("static")
	err := fs.WalkDir(files, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}

		text, err := fs.ReadFile(files, name)
		if found := absolute.Find(text); found != nil {
			t.Errorf("%s has %s; write an address relative to the page, such as ../v1/node", name, found)
		}

		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}
