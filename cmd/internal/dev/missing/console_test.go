package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var (
	pairCall = regexp.MustCompile(`\bt\(`)
	// bareText matches an element or button whose text is a plain string.
	bareText = regexp.MustCompile(
		`\b(h\(\s*"(p|h\d|b|a|th|td|span|label|summary)\b[^"]*",\s*|button\(\s*)["\x60]([^"\x60$]*\p{Han}|[A-Z][a-z]+ )`)
	element  = regexp.MustCompile(`<\w[^<>]*>[^<>]*\p{Han}[^<>]*`)
	han      = regexp.MustCompile(`\p{Han}`)
	sentence = regexp.MustCompile(`[a-z]{2} [a-z]{2}`)
)

// The console keeps both languages side by side, as t(zh, en) in scripts and data-en in pages.
func TestConsoleHasBothLanguages(t *testing.T) {
	scripts, _ := filepath.Glob("../../../../node/server/console/static/*/*.js")
	pages, _ := filepath.Glob("../../../../node/server/console/static/*.html")
	if len(scripts) == 0 || len(pages) == 0 {
		t.Fatal("the test looks in the wrong place")
	}

	for _, name := range append(scripts, pages...) {
		source, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}

		if filepath.Base(name) == "forbidden.html" { // has no script, and shows both at once
			continue
		}

		for _, text := range findMonolingualTexts(string(source)) {
			t.Errorf("%s: one language only: %s", name, text)
		}
	}

	for _, bad := range []string{
		`t("节点")`,
		`t("no leader", "no leader")`,
		`t("节点", "节点")`,
		`h("p", "节点")`,
		`button("Sign in")`,
		`<p>节点</p>`,
	} {
		if len(findMonolingualTexts(bad)) == 0 {
			t.Errorf("findMonolingualTexts(%s) finds nothing", bad)
		}
	}
}

func findMonolingualTexts(source string) (texts []string) {
	if strings.HasPrefix(source, "<") {
		for _, e := range element.FindAllString(source, -1) {
			if !strings.Contains(e, "data-en=") && !strings.HasPrefix(e, "<noscript") {
				texts = append(texts, e)
			}
		}

		return texts
	}

	for _, at := range pairCall.FindAllStringIndex(source, -1) {
		args := splitArguments(source[at[1]:])
		if len(args) == 1 && strings.HasPrefix(args[0], "...") {
			continue
		}

		if len(args) != 2 || args[0] == args[1] || (sentence.MatchString(args[0]) && !han.MatchString(args[0])) {
			texts = append(texts, strings.Join(args, ", "))
		}
	}

	return append(texts, bareText.FindAllString(source, -1)...)
}

// splitArguments splits the JavaScript that follows an opening parenthesis at its outermost commas.
func splitArguments(source string) (args []string) {
	depth := 0
	from := 0
	quote := rune(0)
	for i, r := range source {
		switch {
		case quote != 0:
			if r == quote && source[i-1] != '\\' {
				quote = 0
			}
		case r == '"' || r == '`':
			quote = r
		case depth == 0 && (r == ',' || r == ')'):
			args = append(args, strings.TrimSpace(source[from:i]))
			from = i + 1
			if r == ')' {
				return args
			}
		case strings.ContainsRune("([{", r):
			depth++
		case strings.ContainsRune(")]}", r):
			depth--
		}
	}

	return nil
}
