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

// allowedLicences lists the SPDX identifiers of the licences whose conditions the notices meet.
// Read a licence before adding it.
var allowedLicences = []string{
	"Apache-2.0", "BSD-2-Clause", "BSD-3-Clause", "ISC", "MIT", "MPL-2.0", "Unicode-DFS-2016", "Unlicense",
}

// minRecognizedPercent is the share of a licence file's words, in percent, that must belong to
// known licences. The rest is for copyright lines and introductions; more unrecognized text could
// contain additional conditions. pkg.go.dev has the same threshold.
const minRecognizedPercent = 75

// extraLicenceFiles lists the licence files that cannot be recognized by their name and directory,
// keyed by the import path of the package that they cover. Each path is relative to the module's
// root.
var extraLicenceFiles = map[string]string{
	"golang.org/x/image/font/gofont/goregular": "font/gofont/ttfs/README",
}

var (
	licenceFilePattern = regexp.MustCompile(`(?i)^((un)?licen[cs]e|copying)\b`)
	noticeFilePattern  = regexp.MustCompile(`(?i)^(notices?|patents|copyright)\b`)
	// licenceChoicePattern matches the line with which a licence file offers a choice, often with
	// links in place of the texts.
	licenceChoicePattern = regexp.MustCompile(`SPDX-License-Identifier: ([\w.-]+(?: OR [\w.-]+)+)`)
)

// licenceTerms are the conditions under which a component may be distributed.
type licenceTerms struct {
	// licences are the sorted SPDX expressions that all apply. Each is an identifier, or several
	// identifiers joined by OR.
	licences []string
	// texts holds the licence and notice files, keyed by their path in the component.
	texts map[string]string
}

// joinLicences returns the SPDX expression which says that all licences apply.
func joinLicences(licences []string) string {
	expressions := slices.Compact(slices.Sorted(slices.Values(licences)))
	for i, licence := range expressions {
		if len(expressions) > 1 && strings.Contains(licence, " OR ") {
			expressions[i] = "(" + licence + ")"
		}
	}

	return strings.Join(expressions, " AND ")
}

// readAllTerms fills in the terms of each component. Its error names every component whose terms
// readTerms refuses.
func readAllTerms(components []*component) error {
	var errs []error
	for _, c := range components {
		var err error
		if c.licenceTerms, err = readTerms(os.DirFS(c.dir), c.path, slices.Collect(maps.Keys(c.packages))); err != nil {
			errs = append(errs, fmt.Errorf("reading the licence of %s %s: %w", c.path, c.version, err))
		}
	}

	return errors.Join(errs...)
}

// readTerms reads the licence and notice files in the directories of a module's linked packages and
// above them. It fails if the root has no licence, or if a licence is unknown or not allowed.
func readTerms(source fs.FS, module string, packages []string) (licenceTerms, error) {
	names, err := findTermsFiles(source, module, packages)
	if err != nil {
		return licenceTerms{}, err
	}

	if !slices.ContainsFunc(names, func(name string) bool {
		return path.Dir(name) == "." && licenceFilePattern.MatchString(name)
	}) {
		return licenceTerms{}, errors.New("the module root has no licence file")
	}

	terms := licenceTerms{texts: map[string]string{}}
	licencesByDir := map[string][]string{}
	for _, name := range names {
		text, err := fs.ReadFile(source, name)
		if err != nil {
			return licenceTerms{}, err
		}

		terms.texts[name] = string(text)
		if noticeFilePattern.MatchString(path.Base(name)) {
			continue
		}

		licences, err := detectLicences(text)
		if err != nil {
			return licenceTerms{}, fmt.Errorf("%s: %w", name, err)
		}

		licencesByDir[path.Dir(name)] = append(licencesByDir[path.Dir(name)], licences...)
	}

	for _, licences := range licencesByDir {
		for _, licence := range licences {
			// Licence texts that accompany a choice are its alternatives, not additional
			// conditions.
			offersLicence := func(choice string) bool {
				return choice != licence && slices.Contains(strings.Split(choice, " OR "), licence)
			}
			if !slices.ContainsFunc(licences, offersLicence) {
				terms.licences = append(terms.licences, licence)
			}
		}
	}

	slices.Sort(terms.licences)
	terms.licences = slices.Compact(terms.licences)
	return terms, nil
}

// findTermsFiles returns the sorted paths of the files that readTerms reads.
func findTermsFiles(source fs.FS, module string, packages []string) ([]string, error) {
	dirs := map[string]bool{".": true}
	names := map[string]bool{}
	for _, dir := range packages {
		if name, ok := extraLicenceFiles[path.Join(module, dir)]; ok {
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
			name := e.Name()
			isLicenceOrNotice := licenceFilePattern.MatchString(name) || noticeFilePattern.MatchString(name)
			if isLicenceOrNotice && !e.IsDir() && path.Ext(name) != ".go" {
				names[path.Join(dir, name)] = true
			}
		}
	}

	return slices.Sorted(maps.Keys(names)), nil
}

// detectLicences returns the licences in one file, in the form of licenceTerms.licences but
// unsorted.
func detectLicences(text []byte) (licences []string, err error) {
	coverage := licensecheck.Scan(text)
	for _, match := range coverage.Match {
		licences = append(licences, match.ID)
	}

	if choice := licenceChoicePattern.FindSubmatch(text); choice != nil {
		licences = append(licences, string(choice[1]))
	} else if coverage.Percent < minRecognizedPercent {
		return nil, fmt.Errorf("only %.0f%% of the text matches known licences, must be at least %d%%",
			coverage.Percent, minRecognizedPercent)
	}

	for _, licence := range licences {
		for id := range strings.SplitSeq(licence, " OR ") {
			if !slices.Contains(allowedLicences, id) {
				return nil, fmt.Errorf("the licence %s is not allowed; allowed licences: %v", id, allowedLicences)
			}
		}
	}

	return licences, nil
}
