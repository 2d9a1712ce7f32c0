//go:build integration

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"
)

// exampleAddresses replaces the addresses in an example with free ones on this machine.
var exampleAddresses = strings.NewReplacer(
	"http://127.0.0.1:8101", "$SH_API",
	"http://127.0.0.1:8301", "$ZJ_API",
	"127.0.0.1:8200", "$STORE",
	"add 10.31.0.4", "add 127.0.0.1",
)

// The examples in the help must work against real nodes. Each story (a script in testdata/examples)
// sets up what they need and checks their results. This function expands the stories and runs them.
// "example NAME" becomes that line of the help, the prefix "confirmed" answers its question with
// yes, and flags after "+" are appended.
func TestExamples(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	examples := examplesByName()
	for file, story := range readStories(t) {
		script := exampleLine.ReplaceAllStringFunc(story, func(text string) string {
			m := exampleLine.FindStringSubmatch(text)
			prefix, name, testFlags := m[1], m[2], m[3]
			line := exampleAddresses.Replace(examples[name]) + testFlags
			switch prefix {
			case "":
				prefix = "exec "
			case "confirmed ":
				prefix = "ttyin -stdin $WORK/yes\nexec "
			case "exec ": // in the background, where signals must reach the program
				line = "exec " + line
			}

			return prefix + "sh -c '" + strings.ReplaceAll(line, "'", "''") + "'"
		})

		if err := os.WriteFile(filepath.Join(dir, file), []byte(script+"-- yes --\ny\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	testscript.Run(t, testscript.Params{
		Dir:                 dir,
		RequireExplicitExec: true,
		Cmds:                scriptCommands(),
		Setup: func(env *testscript.Env) error {
			for _, name := range []string{"SH", "ZJ"} {
				base := freeBasePort(env.T().(testing.TB).Fatalf, 4)
				env.Setenv(name, strconv.Itoa(base))
				env.Setenv(name+"_API", fmt.Sprint("http://127.0.0.1:", base+1001))
			}

			env.Setenv("STORE", fmt.Sprint("127.0.0.1:", freeBasePort(env.T().(testing.TB).Fatalf, 1)+1))
			return setUpScript(env)
		},
	})
}
