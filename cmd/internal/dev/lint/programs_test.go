//go:build integration

package lint

import (
	"go/build/constraint"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// go test links one program for each package with tests, in every run. That takes 1 to 3 CPU
// seconds for a program with Pebble or a libp2p host, and about 0.4 for another.
const (
	maxHeavyPrograms = 26
	maxLightPrograms = 110
)

func TestFewHeavyPrograms(t *testing.T) {
	t.Chdir(repository)
	out, err := exec.Command(
		"go", "list", "-tags=", "-test", "-f", `{{.ImportPath}} {{join .Deps " "}}`, "./...",
	).Output()
	if err != nil {
		t.Fatal(err)
	}

	var heavy, light []string
	for line := range strings.Lines(string(out)) {
		paths := strings.Fields(line)
		name, isProgram := strings.CutSuffix(strings.TrimPrefix(paths[0], module+"/"), ".test")
		switch {
		case !isProgram:
		case slices.Contains(paths, "github.com/cockroachdb/pebble/v2") ||
			slices.Contains(paths, "github.com/libp2p/go-libp2p/p2p/net/swarm"):
			heavy = append(heavy, name)
		default:
			light = append(light, name)
		}
	}

	if !slices.Contains(heavy, "consensus") ||
		!slices.Contains(heavy, "federation") ||
		!slices.Contains(light, "trust/verdict") {
		t.Fatalf("heavy programs %q, light programs %q: the test looks for the wrong thing", heavy, light)
	}

	if len(heavy) > maxHeavyPrograms || len(light) > maxLightPrograms {
		t.Errorf("go test ./... links %d heavy and %d light programs, want at most %d and %d; see CONTRIBUTING.md. The heavy ones: %q",
			len(heavy), len(light), maxHeavyPrograms, maxLightPrograms, heavy)
	}
}

// CI selects tests by the tier of their file, and runs them with that tag alone. A test that needs
// two tags would never run, and a test that either tag enables would run twice.
func TestEveryTestHasOneTier(t *testing.T) {
	t.Chdir(repository)
	tiers := []string{"integration", "e2e", "release"}
	declares := regexp.MustCompile(`(?m)^func (Test|Fuzz)\w*\(\w+ \*testing\.[TF]\)`)
	tagged := 0
	eachGoFile(t, func(path string) {
		source, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}

		first, _, _ := strings.Cut(string(source), "\n")
		if !constraint.IsGoBuild(first) || !declares.Match(source) {
			return
		}

		tagged++
		condition, err := constraint.Parse(first)
		if err != nil {
			t.Fatalf("%s: %v", path, err)
		}

		builds := func(tier string) bool {
			return condition.Eval(func(tag string) bool { return tag == tier || tag == "linux" || tag == "unix" })
		}

		runs := slices.DeleteFunc(slices.Clone(tiers), func(tier string) bool { return !builds(tier) })
		if !builds("") && len(runs) != 1 {
			t.Errorf("%s: %q puts its tests into the tiers %q, want one of %q", path, first, runs, tiers)
		}
	})

	if tagged < 10 {
		t.Fatalf("found %d files with a build constraint and tests: the test looks for the wrong thing", tagged)
	}
}
