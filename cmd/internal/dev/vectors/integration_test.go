//go:build integration

package main

import (
	"fmt"
	"testing"

	"github.com/hutong-project/hutong/trust/trusttest/vector"
)

// expectations returns what a definition states by hand.
func expectations(v *vector.Vector) string {
	var inputs []string
	for _, in := range v.Inputs {
		inputs = append(inputs, in.Expect)
	}

	return fmt.Sprintf("%q, passes %t, inputs %q, at %s: %s, %q, since %s",
		v.Description, v.Passes, inputs, v.Clock, v.Result, v.Reason, v.Since)
}

// Each test vector that is defined in Go has one committed file with the same description and
// expected results, and there are no other files.
func TestDefinitionsAndFilesCorrespond(t *testing.T) {
	left := readVectorFiles(t)
	for _, d := range definitions() {
		v, path := d.build()
		if file := left[path]; file == nil {
			t.Errorf("%s is missing or defined twice; go run ./cmd/internal/dev/vectors writes missing files", path)
		} else if got, want := expectations(file), expectations(v); got != want {
			t.Errorf("%s has\n%s\nits definition has\n%s", path, got, want)
		}

		delete(left, path)
	}

	for path := range left {
		t.Errorf("%s has no definition", path)
	}
}
