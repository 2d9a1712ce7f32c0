package main

import (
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

	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

const quickstart = "../../docs/quickstart.md"

// TestQuickstart runs the commands of docs/quickstart.md, all and exactly those, on free ports, and compares what they
// print with what the page shows. It continues with the first page of each role, whose examples use that federation.
func TestQuickstart(t *testing.T) {
	tier.Integration.Require(t)
	page, err := os.ReadFile(quickstart)
	if err != nil {
		t.Fatal(err)
	}
	for _, role := range []string{"verifier", "authority", "operator", "coordinator"} {
		more, err := os.ReadFile("../../docs/start/" + role + ".md")
		if err != nil {
			t.Fatal(err)
		}
		page = append(page, more...)
	}
	playPage(t, string(page), english, nil)
}

// playPage runs the commands of a page on free ports, and compares their output with the page's. A comment of the form <!-- then: NAME -->
// calls a step, for what the page tells a person or another system to do. A block of SQL calls the step "sql".
func playPage(t *testing.T, page string, setup func(*testscript.Env) error, steps map[string]func(*testscript.TestScript, string)) {
	script, shown, err := scriptOf(onFreePorts(t, page))
	if err != nil {
		t.Fatal(err)
	}
	if commands := strings.Count(script, "hutong "); commands < 15 || len(shown) < 5 {
		t.Fatalf("%d commands with %d outputs on the page: the test reads the wrong blocks", commands, len(shown))
	}
	file := filepath.Join(t.TempDir(), "page.txtar")
	if err := os.WriteFile(file, []byte(script), 0o600); err != nil {
		t.Fatal(err)
	}
	commands := scriptCommands()
	var again []string // the last command, if it is read-only
	eventually, code := commands["eventually"], commands["code"]
	commands["eventually"] = func(ts *testscript.TestScript, neg bool, args []string) {
		again = args
		eventually(ts, neg, args)
	}
	commands["code"] = func(ts *testscript.TestScript, neg bool, args []string) {
		again = nil
		code(ts, neg, args)
	}
	commands["shows"] = func(ts *testscript.TestScript, neg bool, args []string) {
		want := shown[number(ts, args[0])]
		met := within(3*time.Minute, func() bool {
			if matches(want, ts.ReadFile("stdout")) || again == nil {
				return true
			}
			eventually(ts, neg, again)
			return false
		})
		if got := ts.ReadFile("stdout"); !met || !matches(want, got) {
			ts.Fatalf("the page shows\n%s\nthe command printed\n%s", want, got)
		}
	}
	commands["step"] = func(ts *testscript.TestScript, _ bool, args []string) {
		steps[args[0]](ts, strings.Join(args[1:], " "))
	}
	testscript.Run(t, testscript.Params{Files: []string{file}, RequireExplicitExec: true, Cmds: commands, Setup: setup})
}

var (
	pageBlock  = regexp.MustCompile("(?ms)^```(\\w*)\n(.*?)^```$|^<!-- then: (\\w+) -->$")
	exitNote   = regexp.MustCompile(`^(.*?) +# exit code (\d)$`)
	intoFile   = regexp.MustCompile(`^(hutong .*) > (\S+)$`)
	background = regexp.MustCompile(`^(hutong .*) &$`)
	readOnly   = regexp.MustCompile(`^hutong (verify|status|crl status) `)
	assignment = regexp.MustCompile(`^export (\w+)=('[^']*'|[^$' ]\S*)$`)
	captured   = regexp.MustCompile(`^export (\w+)=\$\((hutong .*)\)$`)
)

// scriptOf turns the page's sh blocks into a test script, and returns the text blocks that show their output. A
// command in a form that it does not know is an error, so that nothing on the page goes untested.
func scriptOf(page string) (script string, shown []string, err error) {
	var b strings.Builder
	var jobs []bool // of the background: whether each still runs
	for _, block := range pageBlock.FindAllStringSubmatch(page, -1) {
		if step := block[3]; step != "" {
			fmt.Fprintf(&b, "step %s\n", step)
			continue
		}
		switch language, text := block[1], block[2]; language {
		case "sql":
			fmt.Fprintf(&b, "step sql '%s'\n", strings.ReplaceAll(strings.TrimSpace(text), "'", "''"))
		case "text":
			fmt.Fprintf(&b, "shows %d\n", len(shown))
			shown = append(shown, text)
		case "sh":
			for line := range strings.Lines(text) {
				if err := scriptLine(&b, strings.TrimSpace(line), &jobs); err != nil {
					return "", nil, err
				}
			}
		default:
			return "", nil, fmt.Errorf("a block in language %q, want sh, sql or text", language)
		}
	}
	for n, runs := range slices.Backward(jobs) {
		if runs {
			fmt.Fprintf(&b, "kill -INT job%d\n", n+1)
		}
	}
	return b.String() + "wait\n", shown, nil
}

func scriptLine(b *strings.Builder, line string, jobs *[]bool) error {
	code := "0"
	if m := exitNote.FindStringSubmatch(line); m != nil {
		line, code = m[1], m[2]
	}
	if m := assignment.FindStringSubmatch(line); m != nil {
		fmt.Fprintf(b, "env '%s=%s'\n", m[1], strings.Trim(m[2], "'"))
		return nil
	}
	if m := captured.FindStringSubmatch(line); m != nil {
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
	if m := intoFile.FindStringSubmatch(line); m != nil {
		fmt.Fprintf(b, "exec %s\ncp stdout %s\n", m[1], m[2])
		return nil
	}
	if !strings.HasPrefix(line, "hutong ") || strings.ContainsAny(line, "$&|;<>\"\\`") {
		return fmt.Errorf("the page has the command %q, which this test cannot run", line)
	}
	if readOnly.MatchString(line) {
		// Changes from another province take a moment to arrive.
		fmt.Fprintf(b, "eventually %s %s\n", code, line)
		return nil
	}
	fmt.Fprintf(b, "code %s %s\n", code, line)
	return nil
}

// matches reports whether the lines that the page shows are those printed. In a line, … stands for anything; alone on
// a line, for any number of lines. A command may print more after the last line shown, and before the first.
func matches(shown, printed string) bool {
	var pattern strings.Builder
	pattern.WriteString(`(?m)^`)
	for line := range strings.Lines(shown) {
		if line = strings.TrimSuffix(line, "\n"); line == "…" {
			pattern.WriteString(`(.*\n)*?`)
			continue
		}
		parts := strings.Split(line, "…")
		for i := range parts {
			parts[i] = regexp.QuoteMeta(parts[i])
		}
		pattern.WriteString(strings.Join(parts, ".*") + "\n")
	}
	return regexp.MustCompile(pattern.String()).MatchString(printed)
}

// onFreePorts replaces the page's ports by free ones.
func onFreePorts(t *testing.T, text string) string {
	t.Helper()
	var pairs []string
	for _, fixed := range []int{7100, 7300} {
		free := freeBase(t.Fatalf, 3)
		pairs = append(pairs, strconv.Itoa(fixed), strconv.Itoa(free), strconv.Itoa(fixed+1001), strconv.Itoa(free+1001))
	}
	return strings.NewReplacer(pairs...).Replace(text)
}

func TestQuickstartPageIsRead(t *testing.T) {
	page := "x\n```sh\nexport A='b c'\nhutong verify f --node u # exit code 1\n```\n```text\nINVALID …\n…\n  8 status\n```\n"
	script, shown, err := scriptOf(page)
	want := "env 'A=b c'\neventually 1 hutong verify f --node u\nshows 0\nwait\n"
	if err != nil || script != want || len(shown) != 1 {
		t.Errorf("scriptOf() = %q, %q, %v, want %q", script, shown, err, want)
	}
	for _, bad := range []string{"```sh\nrm -rf x\n```\n", "```sh\nhutong a | b\n```\n", "```go\nx\n```\n"} {
		if _, _, err := scriptOf(bad); err == nil {
			t.Errorf("scriptOf(%q) = nil, want an error", bad)
		}
	}
	if !matches(shown[0], "INVALID 无效\n  a\n  b\n  8 status\nmore\n") {
		t.Error("matches() = false for what the page shows")
	}
	for _, printed := range []string{"VALID 有效\n  8 status\n", "INVALID 无效\n", "INVALID 无效\n  8 status failed\n", ""} {
		if matches(shown[0], printed) {
			t.Errorf("matches(%q, %q) = true, want false", shown[0], printed)
		}
	}
	if within(time.Millisecond, func() bool { return false }) {
		t.Error("within() = true for what never happens")
	}
}
