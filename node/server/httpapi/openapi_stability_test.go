package httpapi_test

import (
	"maps"
	"os"
	"strings"
	"testing"

	"github.com/google/jsonschema-go/jsonschema"

	"github.com/hutong-project/hutong/node/testbed/apitest"
)

// Every operation has stabilityKey. A parameter or member has it only if it is a provisional part
// of something stable.
const (
	stabilityKey = "x-stability"
	stable       = "stable"
	provisional  = "provisional"
)

// stableList is the text of stable.txt, which TestStable holds the release to.
type stableList string

func readStableList(t *testing.T) stableList {
	return "\n" + stableList(apitest.Must[[]byte](t)(os.ReadFile(repository+"docs/reference/stable.txt")))
}

// hasLinePrefix reports whether a line begins with prefix.
func (p stableList) hasLinePrefix(prefix string) bool {
	return strings.Contains(string(p), "\n"+prefix)
}

func (p stableList) markOperations(paths object) {
	for path, methods := range paths {
		for method, operation := range methods.(object) {
			p.markOperation(strings.ToUpper(method)+" "+path, operation.(object))
		}
	}
}

func (p stableList) markOperation(pattern string, operation object) {
	if !p.hasLinePrefix("route " + pattern + " ") {
		operation[stabilityKey] = provisional
		return
	}

	operation[stabilityKey] = stable
	parameters, _ := operation["parameters"].([]object)
	for _, parameter := range parameters {
		if !p.hasLinePrefix("route " + pattern + " takes " + parameter["name"].(string) + " ") {
			parameter[stabilityKey] = provisional
		}
	}
}

func (p stableList) markMembers(schemas map[string]*jsonschema.Schema) {
	isStable := func(prefix string) bool {
		return p.hasLinePrefix("request "+prefix) || p.hasLinePrefix("response "+prefix)
	}
	for name, s := range schemas {
		for member, property := range s.Properties {
			if isStable(name+".") && !isStable(name+"."+member+" ") {
				extra := object{stabilityKey: provisional} // a new map, because members share theirs
				maps.Copy(extra, property.Extra)
				property.Extra = extra
			}
		}
	}
}

// testStabilityMarksMatchDocs compares the marks with docs/reference/stability.md.
func (d document) testStabilityMarksMatchDocs(t *testing.T) {
	page := apitest.Must[[]byte](t)(os.ReadFile(repository + "docs/reference/stability.md"))
	table, _, _ := strings.Cut(string(page), "## Provisional")

	for pattern, operation := range d.operations() {
		want := provisional
		if strings.Contains(table, "`"+pattern+"`") {
			want = stable
		}

		if operation.Stability != want {
			t.Errorf("%s is marked %q, want %q", pattern, operation.Stability, want)
		}
	}

	for name, want := range map[string]string{"validAt": "", "purpose": provisional} {
		parameter := d.parameter("POST /v1/verify", name)
		member := d.Components.Schemas["Request"].Properties[name]
		if parameter.Stability != want || member.Stability != want {
			t.Errorf("%s is marked %q in the query and %q in JSON, want %q",
				name, parameter.Stability, member.Stability, want)
		}
	}
}
