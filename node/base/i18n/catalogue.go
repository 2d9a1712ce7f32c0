package i18n

import (
	"embed"
	"fmt"
	"io/fs"
	"iter"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
)

//go:embed zh/*.txt
var files embed.FS

// An Entry is one text in both languages. Both are format strings of package fmt with the same
// arguments. In the Chinese, %w marks an argument that is itself a message. For Message, %S marks
// the status of a credential, and %W another word that has an entry. Every other argument is data.
type Entry struct {
	EN, ZH string
	Place  string // file:line
}

// Entries returns the catalogue. It leaves out malformed entries and returns an error for each.
func Entries() (all []Entry, faults []error) {
	for name, text := range sources {
		entries, bad := parse(name, text)
		all = append(all, entries...)
		faults = append(faults, bad...)
	}

	return all, faults
}

// translations maps the English of each entry to its Chinese. Parsing all format strings would
// double the time of a command that prints a few texts, so they are not checked here: whoever uses
// an entry calls Entry.formats.
var translations = sync.OnceValue(func() map[string]string {
	chinese := make(map[string]string, 6000) // about the number of entries
	for _, text := range sources {
		for _, e := range pairs(text) {
			chinese[e.EN] = e.ZH
		}
	}

	return chinese
})

// sources yields the name and the text of each file.
func sources(yield func(name, text string) bool) {
	names, _ := fs.Glob(files, "zh/*.txt") // fails only for a malformed pattern
	for _, name := range names {
		if text, _ := files.ReadFile(name); !yield(name, string(text)) { // embedded
			return
		}
	}
}

// pairs yields the entries of a file with their line numbers, without checking them. A line without
// a partner gives the zero Entry.
func pairs(text string) iter.Seq2[int, Entry] {
	return func(yield func(int, Entry) bool) {
		for number, rest := 1, text; rest != ""; number++ {
			var line string
			if line, rest, _ = strings.Cut(rest, "\n"); line == "" || line[0] == '#' {
				continue
			}

			first := number
			e := Entry{}
			if en, ok := strings.CutPrefix(line, "en "); ok && strings.HasPrefix(rest, "zh ") {
				line, rest, _ = strings.Cut(rest[len("zh "):], "\n")
				e.EN = Key(en)
				e.ZH = strings.TrimSpace(line)
				number++
			}

			if !yield(first, e) {
				return
			}
		}
	}
}

func parse(name, text string) (entries []Entry, faults []error) {
	for number, e := range pairs(text) {
		e.Place = name + ":" + strconv.Itoa(number)
		if _, _, ok := e.formats(); ok {
			entries = append(entries, e)
		} else {
			faults = append(
				faults,
				fmt.Errorf("%s: want a line that starts with en, then one that starts with zh and has the same verbs",
					e.Place),
			)
		}
	}

	return entries, faults
}

// formats parses both texts. It reports whether the entry is well formed.
func (e Entry) formats() (en, zh format, ok bool) {
	en = parseFormat(e.EN)
	zh = parseFormat(e.ZH)
	return en, zh, e.EN != "" && e.ZH != "" && sameVerbs(en, zh)
}

// sameVerbs reports whether zh has the arguments of en, and keeps each %w.
func sameVerbs(en, zh format) bool {
	lost := func(v verb) bool { return v.isMessage() && !zh.isMessage(v.argument) }
	return maps.Equal(en.arguments(), zh.arguments()) && !slices.ContainsFunc(en.verbs, lost)
}

// Key returns text as the catalogue spells it: trimmed, with single spaces.
func Key(text string) string {
	for i := range len(text) {
		if c := text[i]; c < ' ' || c > '~' || (c == ' ' && (i == 0 || i == len(text)-1 || text[i-1] == ' ')) {
			return strings.Join(strings.Fields(text), " ")
		}
	}

	return text // nearly every entry, so reading the catalogue copies little
}

// Paragraphs splits a help text into the units that the catalogue holds. Empty and indented lines
// stand alone; others are joined.
func Paragraphs(text string) (parts []string) {
	open := false
	for line := range strings.SplitSeq(text, "\n") {
		flush := line != "" && line[0] != ' ' && line[0] != '\t'
		if open && flush {
			parts[len(parts)-1] += " " + line
		} else {
			parts = append(parts, line)
		}

		open = flush
	}

	return parts
}

// A format is a parsed format string. Each verb stands between two literals.
type format struct {
	literals []string
	verbs    []verb
}

type verb struct {
	argument int    // from 1
	flags    string // with width and precision
	letter   byte
}

func (v verb) isMessage() bool { return v.letter == 'w' }

// kind returns the letter, or s for any verb that prints text.
func (v verb) kind() byte {
	if strings.ContainsRune("vwSW", rune(v.letter)) {
		return 's'
	}

	return v.letter
}

var verbSyntax = regexp.MustCompile(`%%|%([-+#0-9.]*)(?:\[([0-9]+)\])?[a-zA-Z]`)

func parseFormat(text string) (f format) {
	from := 0
	argument := 0
	literal := func(to int) { f.literals = append(f.literals, strings.ReplaceAll(text[from:to], "%%", "%")) }
	for _, m := range verbSyntax.FindAllStringSubmatchIndex(text, -1) {
		letter := text[m[1]-1]
		if letter == '%' {
			continue
		}

		argument++
		if m[4] >= 0 {
			argument, _ = strconv.Atoi(text[m[4]:m[5]]) // an overflow yields a number that no argument has
		}

		literal(m[0])
		f.verbs = append(f.verbs, verb{argument, text[m[2]:m[3]], letter})
		from = m[1]
	}

	literal(len(text))
	return f
}

// arguments returns the kind of each argument, by its number.
func (f format) arguments() map[int]byte {
	kinds := map[int]byte{}
	for _, v := range f.verbs {
		kinds[v.argument] = v.kind()
	}

	return kinds
}

// isMessage reports whether f prints an argument with %w.
func (f format) isMessage(argument int) bool {
	return slices.ContainsFunc(f.verbs, func(v verb) bool { return v.argument == argument && v.isMessage() })
}
