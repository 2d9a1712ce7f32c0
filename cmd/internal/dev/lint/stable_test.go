package lint

import (
	"bytes"
	"flag"
	"io/fs"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

var update = flag.Bool("update", false, "add new facts to "+stableFile+"; it never removes one")

// stableFile has one line for each fact that docs/reference/stability.md promises. A break is a
// line that is no longer true. Where an addition would break, the line states the whole set: the
// required members of a request, and the number of members in a format.
const stableFile = "docs/reference/stable.txt"

const openAPIFile = "node/server/httpapi/openapi.json"

var stableRoutes = []string{
	"POST /v1/verify",
	"POST /v1/verify/batch",
	"POST /v1/status-batches",
	"GET /v1/credentials/status",
	"POST /v1/credentials/status",
	"GET /v1/national-list",
	"GET /v1/trust-lists/{province}",
}

// provisional lists the members of stable types that are not promised, in lower case: those of
// queries, and a reason's finding. A member of Request is also a parameter of the routes.
var provisional = strings.Fields(`verdict.home verdict.candidates credential.copy reason.finding
	request.purpose request.clerk request.matter request.mattername request.case request.pattern`)

// stableFormats names the Go type of each core format.
var stableFormats = map[string]string{
	"envelope":      "trust/encoding/dsse.Envelope",
	"national-list": "trust/registry/national.List",
	"trust-list":    "trust/registry/list.List",
	"list-patch":    "federation/listpatch.patch",
	"head":          "trust/registry/head.Head",
	"compact-head":  "trust/registry/head.compactHead",
	"evidence":      "trust/registry/evidence.File",
	"batch":         "trust/status/statuslog.coseSign1",
	"batch-header":  "trust/status/statuslog.protectedHeaders",
	"batch-payload": "trust/status/statuslog.wireBatch",
	"leaf":          "trust/status/statuslog.wireLeaf",
	"receipt":       "trust/verdict/receipt.Receipt",
	"batch-receipt": "trust/verdict/receipt.Batch",
}

// version2Members lists the members that exist only from format version 2. They are counted
// separately, so that the number of members stays fixed in each version.
var version2Members = []string{
	"format national-list.provinces[].singleSigners?",
	"format trust-list.anchors[].single?",
}

// stableProtocols names the messages of each protocol in federation/wire.
var stableProtocols = map[string]string{
	"HeadProtocol":       "Push PushResponse",
	"ExchangeProtocol":   "Summary ExchangeResponse ExchangeRest",
	"OfferProtocol":      "Offer",
	"NationalProtocol":   "NationalRequest NationalResponse",
	"ListProtocol":       "ListRequest ListResponse",
	"LogProtocol":        "LogRequest LogResponse",
	"EvidenceProtocol":   "EvidenceRequest EvidenceResponse",
	"SubjectKeyProtocol": "SubjectKeyRequest SubjectKeyResponse",
}

func isProvisional(owner, member string) bool {
	return slices.Contains(provisional, strings.ToLower(owner+"."+member))
}

// brokenPromises returns the promised facts that are missing from the sorted facts.
func brokenPromises(promised, facts []string) []string {
	return slices.DeleteFunc(slices.Clone(promised), func(line string) bool {
		_, found := slices.BinarySearch(facts, line)
		return found
	})
}

// docs/reference/stable.txt lists the routes, codes, formats, protocols and test vectors that must
// not change in 1.x. The same facts are collected from the source, and must not break any line of
// that file. API responses must also stay compatible with the recorded ones. -update rewrites the
// file.
func TestStable(t *testing.T) {
	t.Chdir(repository)
	facts := collectFacts(
		t,
		os.DirFS("."),
		(*release).collectRoutes,
		(*release).collectCodes,
		(*release).collectFormats,
		(*release).collectProtocols,
		(*release).collectVectors,
	)
	text, err := os.ReadFile(stableFile)
	if len(text) == 0 && !*update {
		t.Fatalf("%s promises nothing: %v", stableFile, err)
	}

	promised := strings.FieldsFunc(string(text), func(r rune) bool { return r == '\n' })
	for _, line := range brokenPromises(promised, facts) {
		t.Errorf("no longer true, but promised through 1.x: %s", line)
	}

	assertResponsesMatchReleases(t)

	if *update && !t.Failed() {
		if err := os.WriteFile(stableFile, []byte(strings.Join(facts, "\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// An editedFS replaces one text in the file at path: the first occurrence of old that follows the
// text after.
type editedFS struct {
	fs.FS
	path, after, old, new string
}

func (e editedFS) ReadFile(path string) ([]byte, error) {
	text, err := fs.ReadFile(e.FS, path)
	if err != nil || path != e.path {
		return text, err
	}

	start, rest, _ := bytes.Cut(text, []byte(e.after))
	return slices.Concat(start, []byte(e.after), bytes.Replace(rest, []byte(e.old), []byte(e.new), 1)), nil
}

// Each case edits one file in memory, and checks whether the stability check calls the edit a
// broken promise. An editedFS lists the tree, the file, the text after which to edit, the old text
// and the new text.
func TestStableFindsBreaks(t *testing.T) {
	const breaking, compatible = true, false
	t.Chdir(repository)
	const (
		members = `"properties": {`
		added   = `"properties": {"added": {"type": "string"},`
	)
	source := os.DirFS(".")
	routes := (*release).collectRoutes
	vectors := fstest.MapFS{
		"docs/vectors/core/a.json":          {Data: []byte("valid")},
		"docs/vectors/format-2/core/a.json": {Data: []byte("valid")},
	}
	for _, c := range []struct {
		name   string
		part   func(*release)
		edit   editedFS
		breaks bool
	}{
		{
			"a route is gone",
			routes,
			editedFS{source, openAPIFile, "", `"/v1/verify/batch":`, `"/v1/verify/lines":`},
			breaking,
		},
		{"a new response member", routes, editedFS{source, openAPIFile, `"Verdict": {`, members, added}, compatible},
		{
			"a response member is renamed",
			routes,
			editedFS{source, openAPIFile, `"Verdict": {`, `"statusSince"`, `"since"`},
			breaking,
		},
		{
			"a response member becomes optional",
			routes,
			editedFS{source, openAPIFile, `"Verdict": {`, `"result",`, ``},
			breaking,
		},
		{
			"a member has another type",
			routes,
			editedFS{source, openAPIFile, `"LogVersion": {`, `"integer"`, `"string"`},
			breaking,
		},
		{
			"a new optional request member",
			routes,
			editedFS{source, openAPIFile, `"Events": {`, members, added}, compatible,
		},
		{
			"a new required request member",
			routes,
			editedFS{source, openAPIFile, `"Events": {`, `"required": [`, `"required": ["number",`},
			breaking,
		},
		{
			"a new reason",
			(*release).collectCodes,
			editedFS{source, "trust/verdict/codes.go", "", "var (", `var (_ = defineCode("new", Failed)`},
			compatible,
		},
		{
			"a reason has another outcome",
			(*release).collectCodes,
			editedFS{source, "trust/verdict/codes_signature.go", "defineCode(", "Failed", "Unknown"},
			breaking,
		},
		{
			"a result is renamed",
			(*release).collectCodes,
			editedFS{source, "trust/verdict/verdict.go", "", `"indeterminate"`, `"open"`},
			breaking,
		},
		{
			"another exit code",
			(*release).collectCodes,
			editedFS{source, "cmd/internal/cli/exit.go", "ExitNotRead", "4", "5"},
			breaking,
		},
		{
			"a new optional member of a head",
			(*release).collectFormats,
			editedFS{source, "trust/registry/head/types.go", "type Head struct", "{", "{A int `json:\"a,omitzero\"`"},
			breaking,
		},
		{
			"a member of format version 2 is gone",
			(*release).collectFormats,
			editedFS{source, "trust/registry/list/types.go", "type Anchor struct", `"single,omitzero"`, `"-"`},
			breaking,
		},
		{
			"a new key in an event",
			(*release).collectFormats,
			editedFS{
				source,
				"trust/status/statuslog/payload.go",
				"type wireEvent",
				"{",
				"{A int `cbor:\"99,keyasint,omitempty\"`",
			},
			breaking,
		},
		{
			"another protocol id",
			(*release).collectProtocols,
			editedFS{source, "federation/wire/protocol.go", "", "/hutong/log/2", "/hutong/log/3"},
			breaking,
		},
		{
			"a new element in a message",
			(*release).collectProtocols,
			editedFS{source, "federation/wire/documents.go", "type ListRequest", "}\n", "A int}\n"},
			breaking,
		},
		{
			"a vector changes",
			(*release).collectVectors,
			editedFS{vectors, "docs/vectors/core/a.json", "", "valid", "invalid"},
			breaking,
		},
		{
			"a vector of format version 2 changes",
			(*release).collectVectors,
			editedFS{vectors, "docs/vectors/format-2/core/a.json", "", "valid", "invalid"},
			breaking,
		},
	} {
		before := collectFacts(t, c.edit.FS, c.part)
		after := collectFacts(t, c.edit, c.part)
		if got := brokenPromises(before, after); slices.Equal(before, after) || (len(got) > 0) != c.breaks {
			t.Errorf("%s: %d facts become %d and break %q, want a change with breaks = %v",
				c.name, len(before), len(after), got, c.breaks)
		}
	}
}
