package lint

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	relativeLink = regexp.MustCompile(`\]\(([\w./-]*)(?:#([^)]+))?\)`)
	citedTest    = regexp.MustCompile("`(?:\\w+\\.)?((?:Test|Fuzz|Benchmark)[A-Z]\\w*|[\\w-]+\\.txtar)`")
	citedPage    = regexp.MustCompile(`docs/[\w/-]+\.md`)
	declaredTest = regexp.MustCompile(`(?m)^func ((?:Test|Fuzz|Benchmark)\w+)`)
	heading      = regexp.MustCompile(`(?m)^#+ (.*)`)
	notInAnchor  = regexp.MustCompile(`[^\pL\pN _-]`)
)

// The pages link only to files and headings that exist, and cite only tests that exist.
func TestPagesReferToWhatExists(t *testing.T) {
	t.Chdir(repository)
	pages := map[string]string{}
	exists := map[string]bool{}
	err := filepath.WalkDir(".", func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}

		if path == ".git" && d.IsDir() {
			return filepath.SkipDir
		}

		exists[path] = true
		var text []byte
		switch {
		case strings.HasSuffix(path, ".txtar"):
			exists[d.Name()] = true
		case strings.HasSuffix(path, "_test.go"):
			text, err = os.ReadFile(path)
			for _, m := range declaredTest.FindAllStringSubmatch(string(text), -1) {
				exists[m[1]] = true
			}
		case strings.HasSuffix(path, ".md"):
			text, err = os.ReadFile(path)
			pages[path] = string(text)
			for _, m := range heading.FindAllStringSubmatch(pages[path], -1) {
				exists[path+"#"+
					strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-")] = true
			}
		}

		return err
	})
	if err != nil || len(pages) < 10 {
		t.Fatalf("found %d pages, want at least 10: %v", len(pages), err)
	}

	for path, text := range pages {
		for _, m := range relativeLink.FindAllStringSubmatch(text, -1) {
			file, fragment := m[1], m[2]
			target := path
			if file != "" {
				target = filepath.Join(filepath.Dir(path), file)
			}

			if target = strings.TrimSuffix(target+"#"+fragment, "#"); !exists[target] {
				t.Errorf("%s links to %s, which does not exist", path, target)
			}
		}

		for _, m := range citedTest.FindAllStringSubmatch(text, -1) {
			if !exists[m[1]] {
				t.Errorf("%s cites %s, which does not exist", path, m[1])
			}
		}
	}
}

// Messages, comments, alert rules and service files cite pages by their path in the repository.
func TestPagesThatCodeCitesExist(t *testing.T) {
	t.Chdir(repository)
	citationCount := 0
	err := filepath.WalkDir(".", func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}

		if d.IsDir() && slices.Contains([]string{".git", "bin", "dist", "recorded"}, d.Name()) {
			return filepath.SkipDir
		}

		if !d.Type().IsRegular() || filepath.Ext(path) == ".md" {
			return nil
		}

		text, err := os.ReadFile(path)
		for _, page := range citedPage.FindAllString(string(text), -1) {
			citationCount++
			if _, err := os.Stat(page); err != nil {
				t.Errorf("%s cites %s, which does not exist", path, page)
			}
		}

		return err
	})
	if err != nil || citationCount < 100 {
		t.Fatalf("found %d citations, want at least 100: %v", citationCount, err)
	}
}

func TestPagesNameEveryBenchmark(t *testing.T) {
	t.Chdir(repository)
	page, err := os.ReadFile("docs/evidence/speed.md")
	if err != nil {
		t.Fatal(err)
	}

	files, err := filepath.Glob("node/testbed/benchmarks/*_test.go")
	if err != nil || len(files) == 0 {
		t.Fatalf("found no files with benchmarks: %v", err)
	}

	for _, file := range files {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}

		for _, m := range declaredTest.FindAllStringSubmatch(string(source), -1) {
			name := m[1]
			if strings.HasPrefix(name, "Benchmark") && !strings.Contains(string(page), "`"+name+"`") {
				t.Errorf("docs/evidence/speed.md does not name %s", name)
			}
		}
	}
}

// The README of these directories is their index.
func TestIndexesListEveryPage(t *testing.T) {
	t.Chdir(repository)
	for _, pattern := range []string{"docs/decisions/*.md", "docs/formats/*.md", "docs/reference/*.md"} {
		dir := filepath.Dir(pattern)
		index, err := os.ReadFile(dir + "/README.md")
		if err != nil {
			t.Fatal(err)
		}

		pages, _ := filepath.Glob(pattern)
		for _, page := range pages {
			if name := filepath.Base(page); name != "README.md" && !strings.Contains(string(index), "]("+name+")") {
				t.Errorf("%s/README.md does not list %s", dir, name)
			}
		}
	}
}
