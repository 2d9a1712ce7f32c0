package main

import (
	"cmp"
	"encoding/json"
	"go/scanner"
	"go/token"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// Every flag, setting, route, reason and metric that a page names exists. TestTextsNameWhatExists
// checks whole command lines.
func TestPagesNameWhatExists(t *testing.T) {
	known, pages := readNames(t)
	for name, page := range pages {
		for _, fault := range known.findUnknownNames(page) {
			t.Errorf("%s: %s", name, fault)
		}
	}

	if len(pages) < 50 {
		t.Errorf("found %d pages, want at least 50", len(pages))
	}

	for text, want := range map[string]int{
		"`--dry-run`, `api.allow`, `dataDir`, `POST /v1/verify`, `/v1/verify/pages/2`, `no-qr-code`, `node.yaml`": 0,
		"`GET /v1/files/latest`, `hutong/v1/storage`, `log.size`":                                                 0,
		"`log.weight`":           1,
		"`--wet-run`":            1,
		"`api.disallow`":         1,
		"`api.dataDir`":          1,
		"`dataFolder`":           1,
		"`DELETE /v1/verify`":    1,
		"curl $NODE/v1/verity":   1,
		"`credential-misplaced`": 1,
		"`hutong_nothing_total`": 1,
	} {
		if got := known.findUnknownNames(text); len(got) != want {
			t.Errorf("findUnknownNames(%q) = %q, want %d", text, got, want)
		}
	}
}

// knownNames has what the product defines. Comments and tests define nothing.
type knownNames struct {
	// Go's identifiers and short strings, the names in its tags, file names, and the words of other
	// source files
	words map[string]bool
	// as "METHOD /path"
	routes []string
}

// domainPrefix starts the texts that separate the uses of a digest or a key. They look like routes.
const domainPrefix = "hutong/v1/"

// headMembers are members of a head that look like settings of the section "log".
var headMembers = []string{"log.size", "log.root"}

var (
	sourceWord = regexp.MustCompile(`-*\w+(?:-\w+)*`)
	routeName  = regexp.MustCompile(`(?:(GET|POST|PUT|PATCH|DELETE) )?(/v1/[\w/{}$.-]*[\w}/])`)
	codeSpan   = regexp.MustCompile("`([^`\n]+)`")
	// A flag; a reason or another code; a metric; a setting or a member of JSON.
	singleName = regexp.MustCompile(`^(--[a-z][\w-]*|[a-z]+(-[a-z]+)+$|hutong_\w+[a-z]$|[a-z]+([A-Z]\w*)+$)`)
	dottedName = regexp.MustCompile(`^[a-z]\w*(\.[a-z]\w*)+$`)
	fileName   = regexp.MustCompile(
		`\.(go|js|json|md|pem|yaml|yml|txt|csv|log|tar|token|secret|profile|url|sql|sh|py|xml|html|backup|ofd|pdf|passphrase|csr|sock)$`)
)

func readNames(t *testing.T) (known knownNames, pages map[string]string) {
	known = knownNames{words: map[string]bool{}}
	pages = map[string]string{}
	for _, c := range allCommands(newRootCommand()) {
		c.InitDefaultHelpFlag()
		c.LocalFlags().VisitAll(func(f *pflag.Flag) { known.words["--"+f.Name] = true })
	}

	repository := os.DirFS("../..")
	err := fs.WalkDir(repository, ".", func(file string, entry fs.DirEntry, err error) error {
		if err != nil ||
			(entry.IsDir() && slices.Contains([]string{".git", "testdata", "bin", "findings"}, entry.Name())) {
			return cmp.Or(err, fs.SkipDir)
		}

		extension := path.Ext(file)
		known.words[strings.TrimSuffix(entry.Name(), extension)] = true
		text := func() []byte { return trusttest.Must(fs.ReadFile(repository, file)) }
		switch {
		case entry.IsDir() || file == "CHANGELOG.md" || strings.HasSuffix(file, "_test.go"):
		case extension == ".md":
			pages[file] = string(text())
		case entry.Name() == "openapi.json":
			known.addAPI(t, text())
		case extension == ".go":
			known.addGo(text())
		case strings.HasPrefix(file, ".ci/") ||
			slices.Contains(strings.Fields(".js .html .java .py .sh .yml .yaml .service"), extension):
			known.addWords(string(text()))
		}

		return nil
	})
	if err != nil {
		t.Fatal(err)
	}

	return known, pages
}

func (n *knownNames) addWords(text string) {
	for _, word := range sourceWord.FindAllString(text, -1) {
		n.words[word] = true
	}
}

// addAPI adds the routes of an OpenAPI document, which also has those that the code puts together
// from constants.
func (n *knownNames) addAPI(t *testing.T, text []byte) {
	var api struct{ Paths map[string]map[string]any }
	if err := json.Unmarshal(text, &api); err != nil {
		t.Fatal(err)
	}

	for pattern, methods := range api.Paths {
		for method := range methods {
			n.routes = append(n.routes, strings.ToUpper(method)+" "+pattern)
		}
	}
}

// addGo adds a Go file.
func (n *knownNames) addGo(text []byte) {
	var s scanner.Scanner
	s.Init(token.NewFileSet().AddFile("", -1, len(text)), text, nil, 0)
	for _, kind, literal := s.Scan(); kind != token.EOF; _, kind, literal = s.Scan() {
		literal = strings.Trim(literal, "\"`")
		switch {
		case kind != token.IDENT && kind != token.STRING:
		case routeName.FindString(literal) == literal:
			n.routes = append(n.routes, literal)
		case !strings.Contains(literal, " ") || strings.Contains(literal, `:"`):
			n.addWords(literal)
		}
	}
}

// metricPrefix is the namespace and subsystem that the Prometheus client puts before the names of
// the federation's counters.
const metricPrefix = "hutong_federation_"

// findUnknownNames describes the names in a page that the product does not define.
func (n *knownNames) findUnknownNames(page string) (faults []string) {
	for _, m := range routeName.FindAllStringSubmatch(strings.ReplaceAll(page, domainPrefix, ""), -1) {
		if !slices.ContainsFunc(n.routes, func(route string) bool { return servesRoute(route, m[1], m[2]) }) {
			faults = append(faults, "there is no route "+m[0])
		}
	}

	for _, m := range codeSpan.FindAllStringSubmatch(page, -1) {
		name := singleName.FindString(m[1])
		if name != "" && !n.words[name] &&
			!n.words[strings.TrimPrefix(name, metricPrefix)] && !n.words[strings.TrimPrefix(name, "hutong_")] {
			faults = append(faults, "nothing is named "+name)
		}

		name = m[1]
		if !slices.Contains(headMembers, name) &&
			dottedName.MatchString(name) &&
			!fileName.MatchString(name) &&
			isSetting(name[:strings.Index(name, ".")]) &&
			!isSetting(name) {
			faults = append(faults, "there is no setting "+name)
		}
	}

	return faults
}

// servesRoute reports whether a route of the product has this method, if one is given, and this
// path, or lies below it if it ends with "/".
func servesRoute(route, method, path string) bool {
	ownMethod, pattern, found := strings.Cut(route, " ")
	if !found || (method != "" && method != ownMethod) {
		return false
	}

	if strings.HasSuffix(path, "/") {
		return strings.HasPrefix(pattern, path)
	}

	return slices.EqualFunc(strings.Split(pattern, "/"), strings.Split(path, "/"), func(own, named string) bool {
		return own == named || strings.HasPrefix(own, "{")
	})
}

func isSetting(path string) bool {
	depth := strings.Count(path, ".")
	err := new(config.Config).Override(
		[]byte(strings.ReplaceAll(path, ".", ": {") + ": null" + strings.Repeat("}", depth)),
	)
	return err == nil || !strings.Contains(err.Error(), "unknown setting")
}
