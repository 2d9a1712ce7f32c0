package cli

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/verdict"
)

// IsFolder reports whether path names a directory, or a link to one.
func IsFolder(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

// ExpandFolders replaces each folder among the arguments with the files below it, in lexical order.
// It skips hidden entries, special files and links to folders. An entry that cannot be read stays in
// the list, so that the caller reports it. A folder without files is an error.
func ExpandFolders(arguments []string) ([]string, error) {
	var paths []string
	for _, argument := range arguments {
		if !IsFolder(argument) {
			paths = append(paths, argument)
			continue
		}

		files := filesBelow(argument)
		if len(files) == 0 {
			return nil, fmt.Errorf("the folder %q contains no files", argument)
		}

		paths = append(paths, files...)
	}

	return paths, nil
}

func filesBelow(folder string) (files []string) {
	root := folder + string(filepath.Separator) // with the separator, the folder may be a link
	visit := func(path string, entry fs.DirEntry, walkErr error) error {
		if path != root && strings.HasPrefix(entry.Name(), ".") {
			if entry.IsDir() {
				return fs.SkipDir
			}

			return nil
		}

		if path == "-" { // "-" would mean standard input
			path = "./-"
		}

		if info, err := os.Stat(path); walkErr != nil || err != nil || info.Mode().IsRegular() {
			files = append(files, path)
		}

		return nil
	}

	_ = filepath.WalkDir(root, visit) // visit never fails
	return files
}

// A FileResultPrinter prints one line for each of many files as their results arrive, and then a
// summary. It replaces control characters. It is not safe for concurrent use.
type FileResultPrinter struct {
	out           i18n.Printer
	nameWidth     int
	resultLabels  []string // translated, in the order of their first appearance
	countsByLabel map[string]int
}

// NewFileResultPrinter returns a printer whose columns fit the given file names.
func NewFileResultPrinter(out i18n.Printer, names []string) *FileResultPrinter {
	const maxNameWidth = 48 // a longer name shifts only its own line
	l := &FileResultPrinter{out: out, countsByLabel: map[string]int{}}
	for _, name := range names {
		l.nameWidth = min(max(l.nameWidth, DisplayWidth(name)), maxNameWidth)
	}

	return l
}

// PrintResult prints the line of one file. The details must already be translated.
func (p *FileResultPrinter) PrintResult(result phrase.Text, name string, details ...string) {
	label := p.out.Sprintf("%s", result)
	if p.countsByLabel[label] == 0 {
		p.resultLabels = append(p.resultLabels, label)
	}

	p.countsByLabel[label]++

	resultWidth := max( // the longest word differs between the languages
		DisplayWidth(p.out.Sprintf("%s", VerdictLabel(verdict.Indeterminate))),
		DisplayWidth(p.out.Sprintf("%s", VerdictLabel(verdict.NotRead))),
	)
	line := padRight(
		label,
		resultWidth,
	) + "  " + padRight(
		name,
		p.nameWidth,
	) + "  " + strings.Join(
		details,
		p.out.Pick("；", "; "),
	)
	p.out.Printf("%s\n", i18n.Printable(strings.TrimRight(line, " ")))
}

// PrintError prints the line of a file that got no verdict.
func (p *FileResultPrinter) PrintError(name, message string) {
	p.PrintResult(phrase.New("NOT VERIFIED"), name, p.out.TranslateMessage(message, name))
}

// PrintSummary prints how many files had each result, the most frequent result first.
func (p *FileResultPrinter) PrintSummary() {
	slices.SortStableFunc(p.resultLabels, func(a, b string) int { return p.countsByLabel[b] - p.countsByLabel[a] })

	total := 0
	var parts []phrase.Text
	for _, label := range p.resultLabels {
		total += p.countsByLabel[label]
		parts = append(parts, phrase.New("%s %d", strings.ToLower(label), p.countsByLabel[label]))
	}

	p.out.Printf("\nFiles: %d (%s)\n", total, phrase.Join(parts...))
}

// ReasonText returns the code and the message of a reason, in language l.
func ReasonText(l i18n.Language, r verdict.Reason) string {
	return l.Sprintf("%s: %s", r.Code, l.Pick(r.ZH, r.EN))
}
