//go:build integration

package main

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// runByNote marks a page on which several people type at their own terminals, and names the test
// that runs it.
const runByNote = "<!-- run by: `Test"

// TestPages runs the commands of every other page that users read, and compares their output with
// the page's. It also runs the scenarios in testdata/pages, which have the form of a page but are
// too rare for the manual. CONTRIBUTING.md has the rules for authors.
func TestPages(t *testing.T) {
	t.Parallel()
	files := trusttest.Must(filepath.Glob("testdata/pages/*.txt"))
	for dir := range strings.FieldsSeq("verify issue operate coordinate integrate secure reference") {
		files = append(files, trusttest.Must(filepath.Glob("../../docs/"+dir+"/*.md"))...)
	}

	t.Run("README", func(t *testing.T) {
		t.Parallel()
		playPage(t, expandSetup(readSection(t, "../../README.md", "Verifying a credential")), setUpMinimalScript)
	})

	for _, file := range files {
		page := string(trusttest.Must(os.ReadFile(file)))
		if !strings.Contains(page, "```sh\n") || strings.Contains(page, runByNote) {
			continue
		}

		t.Run(filepath.Base(filepath.Dir(file))+"/"+filepath.Base(file), func(t *testing.T) {
			t.Parallel()
			playPage(t, expandSetup(page), setUpWithExistingRoot)
		})
	}
}

// readSection returns the part of a page under a heading.
func readSection(t *testing.T, page, heading string) string {
	t.Helper()
	_, text, found := strings.Cut(string(trusttest.Must(os.ReadFile(page))), "\n## "+heading)
	text, _, _ = strings.Cut(text, "\n## ")
	if !found {
		t.Fatalf("%s has no section %q", page, heading)
	}

	return text
}

var (
	setupNote  = regexp.MustCompile(`(?m)^<!-- setup: ([\w-]+) -->$`)
	hiddenLine = regexp.MustCompile(`(?m)^<!-- test: (.*) -->$`)
)

// expandSetup expands the comments by which a page gets into the situation that it describes: a file
// of testdata/pages/setup, or one command.
func expandSetup(page string) string {
	page = setupNote.ReplaceAllStringFunc(page, func(note string) string {
		file := "testdata/pages/setup/" + setupNote.FindStringSubmatch(note)[1] + ".txt"
		return expandSetup(string(trusttest.Must(os.ReadFile(file))))
	})

	return hiddenLine.ReplaceAllString(page, "```sh\n$1\n```")
}

// setUpWithExistingRoot puts root.pem into the working directory, as the state would publish it.
func setUpWithExistingRoot(env *testscript.Env) error {
	now := trust.TimeOf(time.Now())
	root := trusttest.Must(certs.CreateSelfSigned(rand.Reader, certs.Template{
		CommonName: "ROOTCA",
		IsCA:       true,
		PathLen:    -1,
		NotBefore:  now.Add(-time.Hour),
		NotAfter:   now.Add(certs.MaxValidity / 2),
	}, trusttest.Must(sm2sig.Generate(rand.Reader))))
	return errors.Join(keydir.WriteCertificate(filepath.Join(env.WorkDir, "root.pem"), root), setUpMinimalScript(env))
}

// playPage runs the commands of a page on free ports, and compares their output with the page's.
func playPage(t *testing.T, page string, setup func(*testscript.Env) error) {
	script, shown, err := pageToScript(withFreePorts(t, page))
	if err != nil {
		t.Fatal(err)
	}

	if len(shown) == 0 {
		t.Fatal("the page shows no output of its commands")
	}

	file := filepath.Join(t.TempDir(), "page.txtar")
	if err := os.WriteFile(file, []byte(script), 0o600); err != nil {
		t.Fatal(err)
	}

	commands := scriptCommands()
	commands["outside"] = new(outsideWorld).run
	var retryArgs []string // the last command, if it only reads from a node
	eventually := commands["eventually"]
	code := commands["code"]
	commands["eventually"] = func(ts *testscript.TestScript, neg bool, args []string) {
		retryArgs = args
		eventually(ts, neg, args)
	}

	commands["code"] = func(ts *testscript.TestScript, neg bool, args []string) {
		retryArgs = nil
		code(ts, neg, args)
	}

	commands["shows"] = func(ts *testscript.TestScript, neg bool, args []string) {
		want := shown[parseInt(ts, args[0])]
		printed := func() string { return ts.ReadFile("stdout") + ts.ReadFile("stderr") }
		met := waitFor(3*time.Minute, func() bool {
			if matchesOutput(want, printed()) || retryArgs == nil {
				return true
			}

			eventually(ts, neg, retryArgs)
			return false
		})
		if got := printed(); !met || !matchesOutput(want, got) {
			ts.Fatalf("the page shows\n%s\nthe command printed\n%s", want, got)
		}

		pattern := outputPattern(want)
		for i, value := range pattern.FindStringSubmatch(printed()) {
			if name := pattern.SubexpNames()[i]; name != "" {
				ts.Setenv(name, value)
			}
		}
	}

	testscript.RunT(sequentialT{t}, testscript.Params{
		Files:               []string{file},
		RequireExplicitExec: true,
		Cmds:                commands,
		Setup:               setup,
	})
}

var (
	pageBlock         = regexp.MustCompile("(?ms)^```([\\w ./-]*)\n(.*?)^```$|^<!-- then: (\\w+) -->$")
	exitNote          = regexp.MustCompile(`^(.*?) +# exit code (\d)$`)
	redirectedCommand = regexp.MustCompile(`^(hutong .*) > (\S+)$`)
	background        = regexp.MustCompile(`^((?:hutong|python3) .*) &$`)
	readOnlyCommand   = regexp.MustCompile(
		`^hutong (verify|status|doctor|national (types --node|status|show)|issuer uses)( |$)`)
	fileCommand     = regexp.MustCompile(`^(cat|cd|cmp|cp|cp -r|mkdir|mv|rm)( (\.\./)*[\w.][\w./-]*)+$`)
	assignment      = regexp.MustCompile(`^export (\w+)=('[^']*'|[^$' ]\S*)$`)
	variable        = regexp.MustCompile(`\$[A-Z_]+`)
	pagePort        = regexp.MustCompile(`\b(7[13579]00|8[13579]0[1-3])\b`)
	capturedCommand = regexp.MustCompile(`^export (\w+)=\$\((hutong .*)\)$`)
)

// pageToScript turns the page's sh blocks into a test script, and returns the text blocks that show
// their output. A command in a form that it does not know is an error, so that no such block goes
// untested. A block with a file name after its language becomes that file. Other blocks only
// illustrate.
func pageToScript(page string) (script string, shown []string, err error) {
	var b, files strings.Builder
	var jobs []bool // of the background: whether each still runs
	for _, block := range pageBlock.FindAllStringSubmatch(page, -1) {
		language := block[1]
		text := block[2]
		switch language {
		case "text":
			fmt.Fprintf(&b, "shows %d\n", len(shown))
			shown = append(shown, text)
		case "sh":
			for line := range strings.Lines(text) {
				// The next command runs at a terminal, and gets each word as the answer to a question.
				if answers, found := strings.CutPrefix(line, "answer "); found {
					fmt.Fprintf(&b, "ttyin -stdin $WORK/.blocks/%d\n", files.Len())
					fmt.Fprintf(&files, "-- .blocks/%d --\n%s", files.Len(), strings.ReplaceAll(answers, " ", "\n"))
					continue
				}

				if err := writeScriptLine(&b, strings.TrimSpace(line), &jobs); err != nil {
					return "", nil, err
				}
			}
		default:
			if _, name, named := strings.Cut(language, " "); named {
				fmt.Fprintf(&b, "cp $WORK/.blocks/%d %s\n", files.Len(), name)
				fmt.Fprintf(&files, "-- .blocks/%d --\n%s", files.Len(), text)
			}
		}
	}

	for n, runs := range slices.Backward(jobs) {
		if runs {
			fmt.Fprintf(&b, "kill -INT job%d\n", n+1)
		}
	}

	return b.String() + "wait\n" + files.String(), shown, nil
}

// umaskLine is the line after which > writes files that only their owner can read.
const umaskLine = "umask 077"

func writeScriptLine(b *strings.Builder, line string, jobs *[]bool) error {
	code := "0"
	if m := exitNote.FindStringSubmatch(line); m != nil {
		line = m[1]
		code = m[2]
	}

	if m := assignment.FindStringSubmatch(line); m != nil {
		fmt.Fprintf(b, "env '%s=%s'\n", m[1], strings.Trim(m[2], "'"))
		return nil
	}

	if m := capturedCommand.FindStringSubmatch(line); m != nil {
		fmt.Fprintf(b, "exec %s\nsetenv %s\n", m[2], m[1])
		return nil
	}

	if m := background.FindStringSubmatch(line); m != nil {
		*jobs = append(*jobs, true)
		fmt.Fprintf(b, "exec %s &job%d&\n", m[1], len(*jobs))
		return nil
	}

	if job, found := strings.CutPrefix(line, "kill %"); found {
		if n, _ := strconv.Atoi(job); n >= 1 && n <= len(*jobs) {
			(*jobs)[n-1] = false
			fmt.Fprintf(b, "kill -INT job%d\nwait job%[1]d\n", n)
			return nil
		}
	}

	if m := redirectedCommand.FindStringSubmatch(line); m != nil {
		fmt.Fprintf(b, "exec %s\ncp stdout %s\n", m[1], m[2])
		if strings.Contains(b.String(), "# "+umaskLine) {
			fmt.Fprintf(b, "chmod 600 %s\n", m[2])
		}

		return nil
	}

	if line == umaskLine {
		fmt.Fprintf(b, "# %s\n", line)
		return nil
	}

	if line == "next-second" {
		fmt.Fprintln(b, line)
		return nil
	}

	// in a setup, for files that no command of hutong makes
	if command, _, _ := strings.Cut(line, " "); command == "seal" || command == "sealed-pdf" || command == "outside" {
		fmt.Fprintln(b, line)
		return nil
	}

	if strings.HasPrefix(line, "sqlite3 ") {
		fmt.Fprintf(b, "need sqlite3\ncode %s %s\n", code, line)
		return nil
	}

	if strings.HasPrefix(line, "curl ") {
		if strings.Contains(line, "| jq ") {
			fmt.Fprintln(b, "need jq")
		}

		fmt.Fprintf(b, "need curl\ncode %s sh -c '%s'\n", code, strings.ReplaceAll(line, "'", "''"))
		return nil
	}

	if dir, found := strings.CutPrefix(line, "cd "); found && fileCommand.MatchString(line) {
		fmt.Fprintf(b, "cd %s\n", dir)
		return nil
	}

	plain := variable.ReplaceAllString(line, "")
	if !fileCommand.MatchString(line) &&
		(!strings.HasPrefix(line, "hutong ") || strings.ContainsAny(plain, "$&|;<>\"\\`")) {
		return fmt.Errorf("the page has the command %q, which this test cannot run", line)
	}

	if readOnlyCommand.MatchString(line) {
		// Changes from another province take a moment to arrive.
		fmt.Fprintf(b, "eventually %s %s\n", code, line)
		return nil
	}

	fmt.Fprintf(b, "code %s %s\n", code, line)
	return nil
}

// matchesOutput reports whether the lines that the page shows are those printed. In a line, …
// stands for anything; alone on a line, for any number of lines. A command may print more after the
// last line shown, and before the first.
func matchesOutput(shown, printed string) bool { return outputPattern(shown).MatchString(printed) }

// shownVariable matches a quoted $NAME, which stands for a digest or key id that later commands use.
var shownVariable = regexp.MustCompile(`\\\$([A-Z_]+)`)

func outputPattern(shown string) *regexp.Regexp {
	var pattern strings.Builder
	pattern.WriteString(`(?m)^`)
	for line := range strings.Lines(shown) {
		if line = strings.TrimSuffix(line, "\n"); line == "…" {
			pattern.WriteString(`(.*\n)*?`)
			continue
		}

		parts := strings.Split(line, "…")
		for i := range parts {
			parts[i] = shownVariable.ReplaceAllString(regexp.QuoteMeta(parts[i]), "(?P<$1>[0-9a-f]{12,})")
		}

		pattern.WriteString(strings.Join(parts, ".*") + "\n")
	}

	return regexp.MustCompile(pattern.String())
}

// withFreePorts replaces the page's ports by free ones.
func withFreePorts(t *testing.T, text string) string {
	t.Helper()
	bases := map[int]int{} // by the page's base port
	return pagePort.ReplaceAllStringFunc(text, func(digits string) string {
		port, _ := strconv.Atoi(digits)
		base := 7000 + port%1000/100*100
		if bases[base] == 0 {
			bases[base] = freeBasePort(t.Fatalf, 3)
		}

		return strconv.Itoa(port - base + bases[base])
	})
}

// This tests the helpers of TestPages, which turn a page into a script and compare its output.
func TestPageIsRead(t *testing.T) {
	page := "x\n```sh\nexport A='b c'\nhutong verify f --node u # exit code 1\n```\n```text\nINVALID …\n…\n  8 status\n```\n"
	script, shown, err := pageToScript(page)
	want := "env 'A=b c'\neventually 1 hutong verify f --node u\nshows 0\nwait\n"
	if err != nil {
		t.Fatalf("pageToScript(): %v", err)
	}

	if script != want {
		t.Errorf("pageToScript(): script = %q, want %q", script, want)
	}

	if len(shown) != 1 {
		t.Fatalf("pageToScript(): len(shown) = %v, want 1", len(shown))
	}

	for _, bad := range []string{"```sh\nrm -rf x\n```\n", "```sh\nhutong a | b\n```\n"} {
		if _, _, err := pageToScript(bad); err == nil {
			t.Errorf("pageToScript(%q) = nil, want an error", bad)
		}
	}

	if !matchesOutput(shown[0], "INVALID 无效\n  a\n  b\n  8 status\nmore\n") {
		t.Error("matchesOutput() = false for what the page shows")
	}

	for _, printed := range []string{
		"VALID 有效\n  8 status\n",
		"INVALID 无效\n",
		"INVALID 无效\n  8 status failed\n",
		"",
	} {
		if matchesOutput(shown[0], printed) {
			t.Errorf("matchesOutput(%q, %q) = true, want false", shown[0], printed)
		}
	}

	if waitFor(time.Millisecond, func() bool { return false }) {
		t.Error("waitFor() = true for what never happens")
	}
}
