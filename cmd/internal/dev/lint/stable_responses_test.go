package lint

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/trusttest"
)

// assertResponsesMatchReleases compares the responses of all routes, including the provisional ones,
// with those that .ci/record recorded for each release. The Go client rejects a response in which a
// member without omitzero is missing, and commands meet servers of other releases.
func assertResponsesMatchReleases(t *testing.T) {
	t.Helper()
	recordings := trusttest.Must(filepath.Glob("cmd/internal/dev/lint/testdata/recorded/*/openapi.json.gz"))
	if len(recordings) == 0 {
		t.Fatal("no release has been recorded")
	}

	current := trusttest.Must(os.ReadFile(openAPIFile))
	for _, recording := range recordings {
		reader := trusttest.Must(gzip.NewReader(bytes.NewReader(trusttest.Must(os.ReadFile(recording)))))
		for _, problem := range compareResponses(trusttest.Must(io.ReadAll(reader)), current) {
			t.Errorf("incompatible with %s: %s", filepath.Base(filepath.Dir(recording)), problem)
		}
	}
}

// compareResponses describes each response member that only one of two OpenAPI documents requires.
func compareResponses(released, current []byte) []string {
	c := responseComparison{visitedRefs: map[[2]string]bool{}}
	trusttest.Must(0, json.Unmarshal(released, &c.released))
	trusttest.Must(0, json.Unmarshal(current, &c.current))
	for route, operations := range c.current.Paths {
		for method, operation := range operations {
			releasedOperation := c.released.Paths[route][method]
			if releasedOperation == nil {
				continue
			}

			for status, response := range operation.Responses {
				for mediaType, content := range response.Content {
					releasedContent := releasedOperation.Responses[status].Content[mediaType]
					c.compareSchemas(route, releasedContent.Schema, content.Schema)
					c.compareSchemas(route, releasedContent.Line, content.Line)
				}
			}
		}
	}

	return c.problems
}

type responseComparison struct {
	released, current openAPI
	visitedRefs       map[[2]string]bool
	problems          []string
}

func (c *responseComparison) compareSchemas(name string, released, current *schema) {
	if released == nil || current == nil {
		return
	}

	if current.Ref != "" {
		if refs := [2]string{released.Ref, current.Ref}; !c.visitedRefs[refs] {
			c.visitedRefs[refs] = true
			c.compareSchemas(path.Base(current.Ref), c.released.resolve(released), c.current.resolve(current))
		}

		return
	}

	for _, member := range current.Required {
		if !slices.Contains(released.Required, member) {
			c.problems = append(c.problems, fmt.Sprintf("%s.%s is now required, so new commands would reject the responses of older servers; tag the field omitzero, handle its absence, and run go generate ./node/server/httpapi",
				name, member))
		}
	}

	for _, member := range released.Required {
		if !slices.Contains(current.Required, member) {
			c.problems = append(c.problems, fmt.Sprintf("%s.%s may now be missing, so older commands would reject the response; keep sending the member",
				name, member))
		}
	}

	for member, property := range current.Properties {
		c.compareSchemas(name+"."+member, released.Properties[member], property)
	}

	for i := range min(len(released.OneOf), len(current.OneOf)) {
		c.compareSchemas(name, released.OneOf[i], current.OneOf[i])
	}

	c.compareSchemas(name, released.Items, current.Items)
	c.compareSchemas(name, released.mapValues(), current.mapValues())
}

func (d *openAPI) resolve(s *schema) *schema { return d.Components.Schemas[path.Base(s.Ref)] }

// mapValues returns the schema of a map's values, or nil if s does not describe a map.
func (s *schema) mapValues() *schema {
	values := new(schema)
	if json.Unmarshal(s.AdditionalProperties, values) != nil {
		return nil
	}

	return values
}

// Each case replaces old with new in one schema of the OpenAPI document.
func TestStableFindsChangesToRequiredResponseMembers(t *testing.T) {
	t.Chdir(repository)
	original := trusttest.Must(os.ReadFile(openAPIFile))
	for _, test := range []struct{ schema, old, new, want string }{
		{"Verdict", `"required": [`, `"required": ["added",`, "Verdict.added is now required"},
		{"RefusedAnchor", `"required": [`, `"required": ["added",`, "RefusedAnchor.added is now required"},
		{"Verdict", `"result",`, ``, "Verdict.result may now be missing"},
	} {
		tree := editedFS{os.DirFS("."), openAPIFile, `"` + test.schema + `": {`, test.old, test.new}
		got := compareResponses(original, trusttest.Must(tree.ReadFile(openAPIFile)))
		if len(got) != 1 || !strings.HasPrefix(got[0], test.want) {
			t.Errorf("compareResponses() = %q, want only %q", got, test.want)
		}
	}
}
