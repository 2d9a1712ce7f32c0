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

// A FileList prints one line for each of many files as their results arrive, and then a summary.
// It replaces control characters. It is not safe for concurrent use.
type FileList struct {
	out       i18n.Printer
	nameWidth int
	results   []string       // translated, in the order of their first appearance
	counts    map[string]int // by result
}

// NewFileList returns a list whose columns fit the given file names.
func NewFileList(out i18n.Printer, names []string) *FileList {
	const maxNameWidth = 48 // a longer name shifts only its own line
	l := &FileList{out: out, counts: map[string]int{}}
	for _, name := range names {
		l.nameWidth = min(max(l.nameWidth, DisplayWidth(name)), maxNameWidth)
	}

	return l
}

// Add prints the line of one file. The details must already be translated.
func (l *FileList) Add(result phrase.Text, name string, details ...string) {
	word := l.out.Sprintf("%s", result)
	if l.counts[word] == 0 {
		l.results = append(l.results, word)
	}

	l.counts[word]++

	resultWidth := max( // the longest word differs between the languages
		DisplayWidth(l.out.Sprintf("%s", ResultWord(verdict.Indeterminate))),
		DisplayWidth(l.out.Sprintf("%s", ResultWord(verdict.NotRead))),
	)
	line := padRight(
		word,
		resultWidth,
	) + "  " + padRight(
		name,
		l.nameWidth,
	) + "  " + strings.Join(
		details,
		l.out.Pick("；", "; "),
	)
	l.out.Printf("%s\n", i18n.Printable(strings.TrimRight(line, " ")))
}

// AddError prints the line of a file that got no verdict.
func (l *FileList) AddError(name, message string) {
	l.Add(phrase.New("NOT VERIFIED"), name, l.out.TranslateMessage(message, name))
}

// PrintSummary prints how many files had each result, the most frequent result first.
func (l *FileList) PrintSummary() {
	slices.SortStableFunc(l.results, func(a, b string) int { return l.counts[b] - l.counts[a] })

	total := 0
	var parts []phrase.Text
	for _, word := range l.results {
		total += l.counts[word]
		parts = append(parts, phrase.New("%s %d", strings.ToLower(word), l.counts[word]))
	}

	l.out.Printf("\nFiles: %d (%s)\n", total, phrase.Join(parts...))
}

// ReasonText returns the code and the message of a reason, in language l.
func ReasonText(l i18n.Language, r verdict.Reason) string {
	return l.Sprintf("%s: %s", r.Code, l.Pick(r.ZH, r.EN))
}
