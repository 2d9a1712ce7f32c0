package lint

import (
	"flag"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var stamp = flag.Bool("stamp", false, "record that docs/zh-CN translates the current English pages")

// englishOnly lists the pages beside the manual's index that only contributors read.
var englishOnly = []string{"architecture", "dependencies"}

var (
	stampLine      = regexp.MustCompile(`(?m)^<!-- en \w+ -->\n`)
	testComment    = regexp.MustCompile(`(?m)^<!-- (setup|test|then|run by): .* -->\n`)
	bilingualTable = regexp.MustCompile(`(?m)^\|.*\| 中文 \| English \|.*\n(\|.*\n)+`)
	codeBlock      = regexp.MustCompile("(?s)```([\\w ./-]*)\n(.*?)```")
	codeComment    = regexp.MustCompile(`(?m)(^| )# .*`)
	codeSpan       = regexp.MustCompile("`[^`]+`")
	rowOrItem      = regexp.MustCompile(`(?m)^ *(\||- |\d+\. )`)
	hanCharacter   = regexp.MustCompile(`\p{Han}`)
)

// Each section of a Chinese page has a stamp: the checksum of the English section that it translates.
func TestChinesePages(t *testing.T) {
	t.Chdir(repository)
	pages, _ := filepath.Glob("docs/*.md")
	for dir := range strings.FieldsSeq("verify issue operate coordinate integrate secure reference") {
		more, _ := filepath.Glob("docs/" + dir + "/*.md")
		pages = append(pages, more...)
	}

	for _, source := range pages {
		name := strings.TrimPrefix(source, "docs/")
		if slices.Contains(englishOnly, strings.TrimSuffix(filepath.Base(name), ".md")) {
			continue
		}

		t.Run(name, func(t *testing.T) {
			target := "docs/zh-CN/" + name
			english := readSections(t, source)
			chinese := readSections(t, target)
			if len(english) != len(chinese) {
				t.Fatalf("%s has %d sections, want %d", target, len(chinese), len(english))
			}

			for i, en := range english {
				en = bilingualTable.ReplaceAllString(en, "") // the Chinese page links to it
				en = testComment.ReplaceAllString(en, "")
				title, body, _ := strings.Cut(chinese[i], "\n")
				if *stamp {
					chinese[i] = title + "\n" + stampOf(en) + stampLine.ReplaceAllString(body, "")
				}

				for _, fault := range translationFaults(en, chinese[i]) {
					t.Errorf("%s, %s: %s", target, title, fault)
				}
			}

			if *stamp && !t.Failed() {
				if err := os.WriteFile(target, []byte(strings.Join(chinese, "")), 0o644); err != nil {
					t.Fatal(err)
				}
			}
		})
	}
}

func TestTranslationFaults(t *testing.T) {
	const en = "# Stop\n- Wait for `ready`.\n```sh\nstop now # once\n```\n"
	zh := "# 停止\n" + stampOf(en) + "- 等待 `ready`。\n```sh\nstop now # 一次\n```\n"
	for name, c := range map[string]struct {
		en, zh string
		want   int
	}{
		"translated":      {en, zh, 0},
		"rewrapped":       {strings.Replace(en, " for", "\n  for", 1), zh, 0},
		"stale":           {en + "Then start.", zh, 1},
		"untranslated":    {en, stampOf(en) + en, 1},
		"other name":      {en, strings.Replace(zh, "ready", "live", 1), 1},
		"other command":   {en, strings.Replace(zh, "now", "all", 1), 1},
		"additional item": {en, zh + "- 启动\n", 1},
	} {
		if got := translationFaults(c.en, c.zh); len(got) != c.want {
			t.Errorf("%s: got faults %q, want %d", name, got, c.want)
		}
	}
}

// readSections splits a page before each heading.
func readSections(t *testing.T, path string) (sections []string) {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}

	inCode := false
	for line := range strings.Lines(string(text)) {
		if strings.HasPrefix(line, "```") {
			inCode = !inCode
		}

		if sections == nil || (!inCode && heading.MatchString(line)) {
			sections = append(sections, "")
		}

		sections[len(sections)-1] += line
	}

	return sections
}

func translationFaults(en, zh string) (faults []string) {
	if !strings.Contains(zh, stampOf(en)) {
		faults = append(faults,
			"the English section changed; translate it, then run go test ./cmd/internal/dev/lint -run TestChinesePages -stamp")
	}

	if !hanCharacter.MatchString(zh) {
		faults = append(faults, "has no Chinese text")
	}

	if got, want := len(rowOrItem.FindAllString(zh, -1)), len(rowOrItem.FindAllString(en, -1)); got != want {
		faults = append(faults, fmt.Sprintf("has %d table rows and list items, want %d", got, want))
	}

	translated := codeIn(zh)
	for _, code := range codeIn(en) {
		if !slices.Contains(translated, code) {
			faults = append(faults, "is missing "+code)
		}
	}

	return faults
}

// codeIn returns the text that a translation must preserve: code spans, and blocks that name a
// language, without comments.
func codeIn(section string) []string {
	code := codeSpan.FindAllString(collapseSpaces(codeBlock.ReplaceAllString(section, "")), -1)
	for _, m := range codeBlock.FindAllStringSubmatch(section, -1) {
		if m[1] != "" {
			code = append(code, collapseSpaces(codeComment.ReplaceAllString(m[2], "")))
		}
	}

	return code
}

func stampOf(en string) string {
	return fmt.Sprintf("<!-- en %08x -->\n", crc32.ChecksumIEEE([]byte(collapseSpaces(en))))
}

func collapseSpaces(text string) string { return strings.Join(strings.Fields(text), " ") }
