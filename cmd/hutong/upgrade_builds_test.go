//go:build release

package main

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/base/release"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const (
	sourceRoot  = "../.."
	lastRelease = "deploy/release/last-release"

	// addition names what the later release adds: a member of responses, and an extension of signed
	// documents.
	addition   = "added-later"
	extensions = `map[string][]byte{"` + addition + `": {1}}`
)

// laterEdits turn this source into a later release. Each inserts its text after a string that must
// occur exactly once in the file.
var laterEdits = []struct{ file, after, insert string }{
	{
		"node/server/httpapi/server.go",
		"ServeHTTP(w http.ResponseWriter, r *http.Request) {",
		"w = &laterWriter{ResponseWriter: w}",
	},
	{
		"cmd/internal/admin/coordinator/sign.go",
		"prev *national.Document, now trust.Time, lifetimeDays int) (*national.Document, error) {",
		"d.Extensions = " + extensions,
	},
	{
		"cmd/internal/admin/province/list.go",
		"undatedList(draft Draft) *list.List {",
		"draft.Extensions = " + extensions,
	},
	{"cmd/internal/admin/authority/push.go", "batch := statuslog.Batch{", "Extensions: " + extensions + ","},
	{"consensus/internal/leader/eventsigner.go", "batch := statuslog.Batch{", "Extensions: " + extensions + ","},
	{"node/issuing/batches.go", "statement := receipt.Batch{", "Extensions: " + extensions + ","},
	{"trust/verdict/receipt/receipt.go", "r := Receipt{", "Extensions: " + extensions + ","},
	{"consensus/state/version.go", "const MaxClusterVersion = ", "1 + "},
	// Every node computes the payload of a head, so that may change only with the cluster version.
	{
		"consensus/state/head.go",
		"p.encodeHeartbeats(nextHead.Issued)",
		"; if m.clusterVersion == MaxClusterVersion { nextHead.Extensions = " + extensions + " }",
	},
}

var laterFiles = map[string]string{
	"consensus/state/zz_later.go":     laterRule,
	"node/server/httpapi/zz_later.go": laterWriter,
}

// laterRule is added to package state. Under the newest cluster version, apply rejects join tokens
// that last longer than an hour.
const laterRule = `package state

import (
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
)

func init() {
	d := definitionOf(&AddJoinToken{})
	d.checks = append(d.checks, func(m *Machine, _ store.Reader, body any) error {
		if c := body.(*AddJoinToken); m.clusterVersion == MaxClusterVersion && c.ExpiresAt > c.Now+3600 {
			return trust.Refuse(trust.BadToken, "the rule of the later release")
		}
		return nil
	})
}
`

// laterWriter is added to package httpapi. It adds a member to the first object of each JSON
// response, and of each line of a stream. Signed envelopes and the file of evidence stay as they
// are, because they are formats with a version of their own.
const laterWriter = `package httpapi

import (
	"bytes"
	"net/http"
	"regexp"
	"strings"
)

var firstObject, document = regexp.MustCompile("^\\[?\\{\""), regexp.MustCompile("^\\{\"(payload|formatVersion)")

type laterWriter struct {
	http.ResponseWriter
	withinLine bool
}

func (w *laterWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func (w *laterWriter) Write(body []byte) (int, error) {
	if !strings.HasSuffix(w.Header().Get("Content-Type"), "json") {
		return w.ResponseWriter.Write(body)
	}
	w.Header().Del("Content-Length")
	var out []byte
	for line := range bytes.Lines(body) {
		if !w.withinLine && !document.Match(line) {
			line = firstObject.ReplaceAll(line, []byte("${0}` + addition + `\":{\"list\":[1]},\""))
		}
		out, w.withinLine = append(out, line...), line[len(line)-1] != '\n'
	}
	_, err := w.ResponseWriter.Write(out)
	return len(body), err
}
`

// buildLater builds the working tree with laterEdits and laterFiles, as the next minor release. It
// changes no file of the tree.
func buildLater(t *testing.T) (program string) {
	dir := t.TempDir()
	replace := map[string]string{}
	write := func(name string, content []byte) string {
		path := filepath.Join(dir, strings.ReplaceAll(name, "/", "-"))
		if err := os.WriteFile(path, content, 0o600); err != nil {
			t.Fatal(err)
		}

		return path
	}

	for _, e := range laterEdits {
		source := string(trusttest.Must(os.ReadFile(filepath.Join(sourceRoot, e.file))))
		if n := strings.Count(source, e.after); n != 1 || replace[e.file] != "" {
			t.Fatalf("%s has %q %d times, want it once and no other edit of the file; update laterEdits",
				e.file, e.after, n)
		}

		replace[e.file] = write(e.file, []byte(strings.Replace(source, e.after, e.after+e.insert, 1)))
	}

	for file, source := range laterFiles {
		replace[file] = write(file, []byte(source))
	}

	overlay := write("overlay.json", trusttest.Must(json.Marshal(map[string]any{"Replace": replace})))

	var major, minor int
	trusttest.Must(fmt.Sscanf(release.Version, "%d.%d", &major, &minor))
	version := fmt.Sprintf("%d.%d.0", major, minor+1)
	program = filepath.Join(dir, "hutong-later")
	setVersion := "-X github.com/hutong-project/hutong/node/base/release.Version=" + version
	runIn(
		t, sourceRoot, "go", "build", "-overlay="+overlay, "-ldflags=-s -w "+setVersion, "-o", program,
		"./cmd/hutong",
	)
	assertVersion(t, program, version)
	return program
}

// buildCandidate builds the working tree as it is.
func buildCandidate(t testing.TB) string {
	program := filepath.Join(t.TempDir(), "hutong-candidate")
	runIn(t, sourceRoot, "go", "build", "-ldflags=-s -w", "-o", program, "./cmd/hutong")
	return program
}

// A pastRelease names the commit of a released version.
type pastRelease struct{ version, commit string }

// firstRelease is where the upgrade test starts.
var firstRelease = pastRelease{"1.3.0", "589efb7a737b09394d68e7298d4ea6558736d28e"}

func readLastRelease(t *testing.T) pastRelease {
	text := trusttest.Must(os.ReadFile(filepath.Join(sourceRoot, lastRelease)))
	line := regexp.MustCompile(`^(\S+) ([0-9a-f]{40})\n$`).FindStringSubmatch(string(text))
	if line == nil {
		t.Fatalf("%s has %q, want one line with a version and a full commit hash", lastRelease, text)
	}

	return pastRelease{line[1], line[2]}
}

// buildPastReleases returns the programs of firstRelease and, if that is a different one, of the last
// release.
func buildPastReleases(t *testing.T) (programs []string) {
	for _, r := range slices.Compact([]pastRelease{firstRelease, readLastRelease(t)}) {
		programs = append(programs, buildRelease(t, r, extractRelease(t, r)))
	}

	return programs
}

// buildVersionOneFounder builds firstRelease without support for cluster version 2. A cluster that this
// program has founded is one that firstRelease runs without having been finalized.
func buildVersionOneFounder(t *testing.T) string {
	sourceDir := extractRelease(t, firstRelease)
	path := filepath.Join(sourceDir, "consensus/state/version.go")
	source := string(trusttest.Must(os.ReadFile(path)))
	source = strings.Replace(source, "MaxClusterVersion = 2", "MaxClusterVersion = 1", 1)
	trusttest.Must(0, os.WriteFile(path, []byte(source), 0o600))
	return buildRelease(t, firstRelease, sourceDir)
}

func extractRelease(t *testing.T, r pastRelease) (sourceDir string) {
	if err := exec.Command("git", "cat-file", "-e", r.commit+"^{commit}").Run(); err != nil {
		t.Fatalf("this clone is missing commit %s of release %s (%v); fetch the whole history, for example with `git fetch --unshallow`",
			r.commit, r.version, err)
	}

	dir := t.TempDir()
	runIn(t, sourceRoot, "git", "archive", "--prefix=source/", "-o", filepath.Join(dir, "source.tar"), r.commit)
	runIn(t, dir, "tar", "-xf", "source.tar")
	return filepath.Join(dir, "source")
}

func buildRelease(t *testing.T, r pastRelease, sourceDir string) string {
	program := filepath.Join(t.TempDir(), "hutong-"+r.version)
	runIn(t, sourceDir, "go", "build", "-ldflags=-s -w", "-o", program, "./cmd/hutong")
	assertVersion(t, program, r.version)
	return program
}

func assertVersion(t *testing.T, program, want string) {
	t.Helper()
	got := runIn(t, ".", program, "version", "-o", "json")
	if !strings.Contains(got, fmt.Sprintf(`"version":%q`, want)) {
		t.Fatalf("%s version = %s, want %s", filepath.Base(program), got, want)
	}
}

// runIn keeps the caller's GOFLAGS, so that the builds share its cache.
func runIn(t testing.TB, dir, program string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}

	return string(out)
}
