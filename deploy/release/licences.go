package main

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/google/licensecheck"
)

// allowed lists the SPDX identifiers of the licences whose conditions the notices meet. Read a
// licence before adding it.
var allowed = []string{
	"Apache-2.0", "BSD-2-Clause", "BSD-3-Clause", "ISC", "MIT", "MPL-2.0", "Unicode-DFS-2016", "Unlicense",
}

// minRecognized is the share of a licence file's words, in percent, that must belong to known
// licences. The rest is for copyright lines and introductions; more could be further conditions.
// pkg.go.dev has the same threshold.
const minRecognized = 75

// misplaced names the licence files that their name and directory do not reveal, by the import path
// of the package that they cover. Each path is relative to the module's root.
var misplaced = map[string]string{
	"golang.org/x/image/font/gofont/goregular": "font/gofont/ttfs/README",
}

var (
	licenceName = regexp.MustCompile(`(?i)^((un)?licen[cs]e|copying)\b`)
	noticeName  = regexp.MustCompile(`(?i)^(notices?|patents|copyright)\b`)
	// choiceLine is how a licence file offers a choice, often with links in place of the texts.
	choiceLine = regexp.MustCompile(`SPDX-License-Identifier: ([\w.-]+(?: OR [\w.-]+)+)`)
)

// terms are the conditions under which a part may be distributed.
type terms struct {
	// SPDX expressions that all apply, sorted; each is an identifier, or several joined by OR
	licences []string
	// the licence and notice files, by their path in the part
	texts map[string]string
}

// conjunction returns the SPDX expression which says that all licences apply.
func conjunction(licences []string) string {
	all := slices.Compact(slices.Sorted(slices.Values(licences)))
	for i, licence := range all {
		if len(all) > 1 && strings.Contains(licence, " OR ") {
			all[i] = "(" + licence + ")"
		}
	}

	return strings.Join(all, " AND ")
}

// readAllTerms fills in the terms of each part. Its error names every part whose terms readTerms
// refuses.
func readAllTerms(parts []*part) error {
	var refusals []error
	for _, p := range parts {
		var err error
		if p.terms, err = readTerms(os.DirFS(p.dir), p.path, slices.Collect(maps.Keys(p.packages))); err != nil {
			refusals = append(refusals, fmt.Errorf("reading the licence of %s %s: %w", p.path, p.version, err))
		}
	}

	return errors.Join(refusals...)
}

// readTerms reads the licence and notice files in the directories of a module's linked packages and
// above them. It fails if the root has no licence, or if a licence is unknown or not allowed.
func readTerms(source fs.FS, module string, packages []string) (terms, error) {
	names, err := termFiles(source, module, packages)
	if err != nil {
		return terms{}, err
	}

	if !slices.ContainsFunc(names, func(name string) bool {
		return path.Dir(name) == "." && licenceName.MatchString(name)
	}) {
		return terms{}, errors.New("its root has no licence file")
	}

	t := terms{texts: map[string]string{}}
	found := map[string][]string{} // by directory
	for _, name := range names {
		text, err := fs.ReadFile(source, name)
		if err != nil {
			return terms{}, err
		}

		t.texts[name] = string(text)
		if noticeName.MatchString(path.Base(name)) {
			continue
		}

		licences, err := classify(text)
		if err != nil {
			return terms{}, fmt.Errorf("%s: %w", name, err)
		}

		found[path.Dir(name)] = append(found[path.Dir(name)], licences...)
	}

	for _, licences := range found {
		for _, licence := range licences {
			// The texts that stand beside a choice are its alternatives, and no further conditions.
			offers := func(choice string) bool {
				return choice != licence && slices.Contains(strings.Split(choice, " OR "), licence)
			}
			if !slices.ContainsFunc(licences, offers) {
				t.licences = append(t.licences, licence)
			}
		}
	}

	slices.Sort(t.licences)
	t.licences = slices.Compact(t.licences)
	return t, nil
}

// termFiles returns the sorted paths of the files that readTerms reads.
func termFiles(source fs.FS, module string, packages []string) ([]string, error) {
	dirs := map[string]bool{".": true}
	names := map[string]bool{}
	for _, dir := range packages {
		if name, ok := misplaced[path.Join(module, dir)]; ok {
			names[name] = true
		}

		for dir = path.Clean(dir); !dirs[dir]; dir = path.Dir(dir) {
			dirs[dir] = true
		}
	}

	for dir := range dirs {
		entries, err := fs.ReadDir(source, dir)
		if err != nil {
			return nil, err
		}

		for _, e := range entries {
			if name := e.Name(); !e.IsDir() &&
				path.Ext(name) != ".go" &&
				(licenceName.MatchString(name) || noticeName.MatchString(name)) {
				names[path.Join(dir, name)] = true
			}
		}
	}

	return slices.Sorted(maps.Keys(names)), nil
}

// classify returns the licences in one file, as terms.licences has them but unsorted.
func classify(text []byte) (licences []string, err error) {
	coverage := licensecheck.Scan(text)
	for _, match := range coverage.Match {
		licences = append(licences, match.ID)
	}

	if choice := choiceLine.FindSubmatch(text); choice != nil {
		licences = append(licences, string(choice[1]))
	} else if coverage.Percent < minRecognized {
		return nil, fmt.Errorf("%.0f%% of the text belongs to known licences, want at least %d%%",
			coverage.Percent, minRecognized)
	}

	for _, licence := range licences {
		for id := range strings.SplitSeq(licence, " OR ") {
			if !slices.Contains(allowed, id) {
				return nil, fmt.Errorf("the licence %s is not one of %v", id, allowed)
			}
		}
	}

	return licences, nil
}
