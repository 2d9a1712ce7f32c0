package lint

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/trusttest"
)

// oldReleasePattern matches the ways of naming a release before 1.3.0, but not other numbers.
var oldReleasePattern = regexp.MustCompile(`(?i)` + strings.Join([]string{
	`\b(releases?|hutong|runs?|before|since|until|up to|upgraded? to)[ -]1\.[012](\.\d)?([^.\d]|\.\D|\.?$)`,
	`(^|[^./\w])1\.[012]\.0([^.\d]|\.\D|\.?$)`,
	`before (release )?1\.3`,
	`release candidate|候选版本|\b1\.[012] ?(版|或更)`,
}, "|"))

func TestOldReleasePattern(t *testing.T) {
	for text, want := range map[string]bool{
		"no response, or release 1.0)": true,
		"Nodes up to 1.2 omit it":      true,
		`{"1.1.0", commit}`:            true,
		"Releases before 1.3 do not":   true,
		"仍为 1.0 版":                     true,
		"release 1.3.0":                false,
		"TLCP 1.1 and PDF 1.2":         false,
		"10.1.0.0/16":                  false,
		"the OID 1.2.0.5":              false,
		"pflag v1.1.0":                 false,
	} {
		if got := oldReleasePattern.MatchString(text); got != want {
			t.Errorf("%q names an old release = %t, want %t", text, got, want)
		}
	}
}

// Only a migration may know which release wrote some data, and no page tells the story of one;
// see rule 5 of CONTRIBUTING.md.
func TestOnlyMigrationsNameOldReleases(t *testing.T) {
	exemptFiles := []string{
		"cmd/internal/dev/lint/releases_test.go",
		"CHANGELOG.md",    // has the upgrade steps
		"CONTRIBUTING.md", // states this rule
		"SECURITY.md",     // says how long a release candidate is supported
	}
	t.Chdir(repository)
	extensions := strings.Fields(".go .js .html .java .py .sh .txt .txtar .yml .yaml .md")
	trusttest.Must(0, filepath.WalkDir(".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}

		if path == ".git" && entry.IsDir() {
			return fs.SkipDir
		}

		isExempt := strings.Contains(path, "migrat") || slices.Contains(exemptFiles, filepath.ToSlash(path))
		if entry.IsDir() || isExempt || !slices.Contains(extensions, filepath.Ext(path)) {
			return nil
		}

		for i, line := range strings.Split(string(trusttest.Must(os.ReadFile(path))), "\n") {
			if !strings.Contains(line, "1.") && !strings.Contains(line, "andidate") && !strings.Contains(line, "候选") {
				continue // the pattern is slow
			}

			if match := oldReleasePattern.FindString(line); match != "" {
				t.Errorf("%s:%d names a release before 1.3.0 (%q); describe today's behaviour, or move the code to its store's migration",
					path, i+1, match)
			}
		}

		return nil
	}))
}
