package console_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/trusttest"
)

// tooNew lists, by file extension, what Chromium 86 is missing, each with an example. The browser tests
// run in Chromium 87 and reach only some lines. Properties that a browser can ignore without harm,
// such as accent-color, are allowed.
var tooNew = map[string][]struct{ pattern, example string }{
	".js": {
		{`(?m)^(await |(export )?(const|let) [^=\n]+= await |[\w.]+\(await |for await)`, "await start();"},
		{
			`\.(at|findLast|findLastIndex|toSorted|toReversed|toSpliced|with|union|intersection|difference)\(`,
			"rows.at(-1)",
		},
		{`\.(keys|values|entries)\(\)\.(map|filter|find|some|every|reduce|forEach|toArray)\(`, "seen.keys().map(f)"},
		{
			`\b(Object\.hasOwn|(Object|Map)\.groupBy|Array\.fromAsync|Promise\.(withResolvers|try)|URL\.(canParse|parse)|Response\.json)\(`,
			"Object.hasOwn(a, b)",
		},
		{
			`\bAbortSignal\.|\.throwIfAborted\(|signal\??\.reason|addEventListener\((.*|[^;]*)\{[^{}]*\bsignal\b[^{}]*\}\s*\)`,
			`addEventListener("a", f, { signal })`,
		},
		{
			`\b(structuredClone|reportError|randomUUID|checkVisibility|showPicker|showPopover|toBase64|fromBase64|toHex|fromHex)\(|\.inert\b`,
			"crypto.randomUUID()",
		},
		{`\bstatic \{|#\w+ in |\bwith \{ type:`, "static { a = 1; }"},
		{
			`\b(Intl\.Segmenter|Atomics\.waitAsync|cookieStore|pdfViewerEnabled|userAgentData)\b|deflate-raw`,
			"new Intl.Segmenter()",
		},
		{`:(has|is|where)\(|:modal\b`, `e.matches(":modal")`},
	},
	".css": {
		{
			`:(has|is|where)\(|:(modal|user-invalid|user-valid)\b|::file-selector-button|:not\([^)]*[, >]`,
			"a:not(.b, .c) {}",
		},
		{`[\s{;](inset(-[a-z-]+)?|aspect-ratio|translate|rotate|scale|container(-type)?):`, "a { inset: 0; }"},
		{
			`\b(margin|padding|border)-(inline|block)(-(width|style|color))?:|border-(start|end)-`,
			"a { padding-inline: 0; }",
		},
		{
			`\b(color-mix|oklch|oklab|light-dark)\(|\d([dsl]v[hw]|cq[whib]|lh)\b|\bsubgrid\b|overflow(-[xy])?: clip`,
			"a { height: 100dvh; }",
		},
		{`@(layer|container|scope|starting-style)\b|@media[^{]*[<>]|[\s{;]&`, "@media (width < 9px) {}"},
	},
}

func TestFilesNeedNoNewerBrowser(t *testing.T) {
	comments := regexp.MustCompile(`(?s:/\*[\s*].*?\*/)|(?m:(^|\s)// .*)`)
	code := map[string]string{}
	var names []string
	for _, pattern := range []string{"static/*.*", "static/*/*.*", "../../../cmd/internal/demo/phone/static/*"} {
		names = append(names, trusttest.Must(filepath.Glob(pattern))...)
	}

	for _, name := range names {
		code[name] = comments.ReplaceAllString(string(trusttest.Must(os.ReadFile(name))), "")
		_, scripts, ok := strings.Cut(code[name], "<script")
		if ok && !strings.Contains(strings.Split(scripts, ">")[0], "lib/browser.js") {
			t.Errorf("the first script of %s is not lib/browser.js", name)
		}
	}

	for extension, rules := range tooNew {
		for _, rule := range rules {
			pattern := regexp.MustCompile(rule.pattern)
			if !pattern.MatchString(rule.example) {
				t.Errorf("%s does not find %q", pattern, rule.example)
			}

			for name, text := range code {
				if filepath.Ext(name) == extension && pattern.MatchString(text) {
					t.Errorf("%s has %q, which Chromium 86 is missing", name, pattern.FindString(text))
				}
			}
		}
	}
}
