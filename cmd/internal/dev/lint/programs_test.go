//go:build integration

package lint

import (
	"go/build/constraint"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// CI selects tests by the tier of their file, and runs them with that tag alone. A test that needs
// two tags would never run, and a test that either tag enables would run twice.
func TestEveryTestHasOneTier(t *testing.T) {
	t.Chdir(repository)
	tiers := []string{"integration", "e2e", "release"}
	testDeclaration := regexp.MustCompile(`(?m)^func (Test|Fuzz)\w*\(\w+ \*testing\.[TF]\)`)
	tagged := 0
	eachGoFile(t, func(path string) {
		source, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}

		first, _, _ := strings.Cut(string(source), "\n")
		if !constraint.IsGoBuild(first) || !testDeclaration.Match(source) {
			return
		}

		tagged++
		condition, err := constraint.Parse(first)
		if err != nil {
			t.Fatalf("%s: %v", path, err)
		}

		buildsInTier := func(tier string) bool {
			return condition.Eval(func(tag string) bool { return tag == tier || tag == "linux" || tag == "unix" })
		}

		runs := slices.DeleteFunc(slices.Clone(tiers), func(tier string) bool { return !buildsInTier(tier) })
		if !buildsInTier("") && len(runs) != 1 {
			t.Errorf("%s: %q puts its tests into the tiers %q, want one of %q", path, first, runs, tiers)
		}
	})

	if tagged < 10 {
		t.Fatalf("found %d files with a build constraint and tests: the test looks for the wrong thing", tagged)
	}
}
