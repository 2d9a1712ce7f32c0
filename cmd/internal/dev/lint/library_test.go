package lint

import (
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// maxLibraryModules limits what a program links by importing one public package. It includes this
// module.
const maxLibraryModules = 15

// TestLibraryStaysSmall checks that the public packages (docs/reference/stability.md) bring no part
// of the server with them.
func TestLibraryStaysSmall(t *testing.T) {
	t.Chdir(repository)
	for dir, beyondTrust := range map[string][]string{
		"node/api":         {"node/api"},
		"node/api/client":  {"node/api", "node/api/client"},
		"trust/sealedfile": nil,
		"trust/verdict":    nil,
	} {
		const form = `{{if .Module}}{{.ImportPath}} {{.Module.Path}} {{join .Imports " "}}{{end}}`
		out, err := exec.Command("go", "list", "-deps", "-f", form, "./"+dir).Output()
		if err != nil {
			t.Fatalf("listing what %s imports: %v", dir, err)
		}

		modules := map[string]bool{}
		for line := range strings.Lines(string(out)) {
			fields := strings.Fields(line)
			name := fields[0]
			imports := fields[2:]
			modules[fields[1]] = true
			own, isOwn := strings.CutPrefix(name, module+"/")
			if layer, _, _ := strings.Cut(own, "/"); isOwn && layer != "trust" && !slices.Contains(beyondTrust, own) {
				t.Errorf("%s links %s, want only trust and %v", dir, own, beyondTrust)
			}

			if isOwn && slices.Contains(imports, "os") {
				t.Errorf("%s imports os: files and the environment belong to the program that uses %s", own, dir)
			}

			for _, server := range []string{"raft", "pebble", "libp2p"} {
				if strings.Contains(name, server) {
					t.Errorf("%s links %s", dir, name)
				}
			}
		}

		if len(modules) < 2 || len(modules) > maxLibraryModules {
			t.Errorf("%s links %d modules, want 2 to %d: %v", dir, len(modules), maxLibraryModules, modules)
		}

		t.Logf("%s links %d modules", dir, len(modules))
	}
}

// .ci/install tries a real installation, which is too slow for every commit.
func TestModuleIsInstallableByVersion(t *testing.T) {
	t.Chdir(repository)
	goMod, err := os.ReadFile("go.mod")
	if err != nil {
		t.Fatal(err)
	}

	if directive := regexp.MustCompile(`(?m)^(replace|exclude)\b.*`).Find(goMod); directive != nil {
		t.Errorf("go.mod has %q, which breaks `go install module@version`; use go.work instead", directive)
	}
}
