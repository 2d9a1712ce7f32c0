//go:build integration

package client_test

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// TestProgramsOfThePage builds the programs of docs/integrate/http.md and docs/reference/clients.md
// in a module of their own, and runs them against a node and a mirror's folder.
func TestProgramsOfThePage(t *testing.T) {
	root := trusttest.Must(filepath.Abs("../../.."))
	readRepoFile := func(name string) string { return string(trusttest.Must(os.ReadFile(filepath.Join(root, name)))) }
	page := readRepoFile("docs/integrate/http.md") + readRepoFile("docs/reference/clients.md")
	programs := regexp.MustCompile("(?s)```go\n(.*?)```").FindAllStringSubmatch(page, -1)
	if len(programs) != 2 {
		t.Fatalf("the pages have %d programs, want 2", len(programs))
	}

	// Copying the requirements avoids downloads. The replace directives of a library do not apply
	// to its importers, so the module gets only those that the pages give.
	const library = "github.com/hutong-project/hutong"
	mod := regexp.MustCompile(`(?m)^(module|replace|tool) .*`).ReplaceAllString(readRepoFile("go.mod"), "")
	replaceFlag := regexp.MustCompile(`-replace (\S+)=\.\./hutong(/\S+)`)
	for _, r := range replaceFlag.FindAllStringSubmatch(page, -1) {
		modulePath, subdir := r[1], r[2]
		mod += "\nreplace " + modulePath + " => " + strconv.Quote(root+subdir)
	}

	files := map[string]string{
		"go.mod": "module example.com/counter\n" + mod + "\nrequire " + library + " v0.0.0\nreplace " +
			library + " => " + strconv.Quote(root) + "\n",
		"go.sum":          readRepoFile("go.sum"),
		"online/main.go":  programs[0][1],
		"offline/main.go": programs[1][1],
	}
	dir := t.TempDir()
	for name, text := range files {
		lines := len(regexp.MustCompile(`(?m)^.+$`).FindAllString(text, -1))
		if strings.HasSuffix(name, ".go") && lines > 20 {
			t.Errorf("%s has %d lines that are not blank, want at most 20", name, lines)
		}

		path := filepath.Join(dir, name)
		err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600))
		if err != nil {
			t.Fatal(err)
		}
	}

	run := func(program string, args ...string) string {
		t.Helper()
		c := exec.CommandContext(t.Context(), program, args...)
		c.Dir = dir
		c.Env = append(os.Environ(), "GOWORK=off")
		out, err := c.CombinedOutput()
		if err != nil {
			t.Fatalf("running %s: %v\n%s", program, err, out)
		}

		return string(out)
	}

	run("go", "build", "-buildvcs=false", "-o", "bin/", "./...")

	ctx := t.Context()
	folder := t.TempDir()
	f := trusttest.Must(nodetest.Start(ctx, nodetest.Plan{
		UseSockets: true,
		Dir:        t.TempDir(),
		Clusters: []nodetest.ClusterPlan{{
			Province:    "310000",
			Authorities: []trusttest.AuthorityConfig{{ID: "police", Types: []string{"licence"}}},
		}},
	}))
	defer f.Close()

	address := f.Nodes()[0].URL()
	err := errors.Join(f.PublishAll(ctx), nodetest.WaitFor(ctx, "the folder has a head", func() (bool, error) {
		return f.RunMirrorOnce(ctx, address, f.NationalLists[0].Digest, folder) == nil, nil
	}))
	if err != nil {
		t.Fatal(err)
	}

	licence, _ := f.Provinces["310000"].Authorities[0].Issue()
	for credential, want := range map[string]string{licence: "valid\n", "a shopping list": "not-read\n"} {
		if got := run(filepath.Join(dir, "bin/online"), address, credential); got != want {
			t.Errorf("online(%.15q) = %q, want %q", credential, got, want)
		}

		if got := run(filepath.Join(dir, "bin/offline"), folder, credential); got != want {
			t.Errorf("offline(%.15q) = %q, want %q", credential, got, want)
		}
	}
}
