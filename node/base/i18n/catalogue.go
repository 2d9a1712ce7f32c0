package i18n

import (
	"embed"
	"fmt"
	"io/fs"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
)

//go:embed zh/*.txt
var files embed.FS

// An Entry is one text in both languages. Both are format strings of package fmt with the same arguments.
// In the Chinese, %w marks an argument that is itself a message. Message leaves every other argument as it is.
type Entry struct {
	EN, ZH string
	Place  string // file:line
}

// Entries returns the catalogue. It leaves out malformed entries and returns an error for each.
func Entries() (all []Entry, faults []error) { return wellFormed(readAll()) }

// translations maps the English of each entry to its Chinese. Parsing all format strings would double the time of a command that prints
// a few texts, so they are not checked here: whoever uses an entry calls Entry.formats.
var translations = sync.OnceValue(func() map[string]string {
	entries, _ := readAll() // TestCatalogue reports the faults
	chinese := make(map[string]string, len(entries))
	for _, e := range entries {
		chinese[e.EN] = e.ZH
	}
	return chinese
})

// readAll returns the pairs of lines in all files, and an error for each line without a partner.
func readAll() (all []Entry, faults []error) {
	names, _ := fs.Glob(files, "zh/*.txt") // fails only for a malformed pattern
	for _, name := range names {
		text, _ := files.ReadFile(name) // embedded
		entries, bad := parse(name, string(text))
		all, faults = append(all, entries...), append(faults, bad...)
	}
	return all, faults
}

func parse(name, text string) (entries []Entry, faults []error) {
	lines := strings.Split(text+"\n", "\n")
	for i := 0; i < len(lines); i++ {
		if lines[i] == "" || lines[i][0] == '#' {
			continue
		}
		place := name + ":" + strconv.Itoa(i+1)
		en, isEN := strings.CutPrefix(lines[i], "en ")
		zh, isZH := strings.CutPrefix(lines[i+1], "zh ")
		if !isEN || !isZH {
			faults = append(faults, fmt.Errorf("%s: want a line that starts with en, then one that starts with zh", place))
			continue
		}
		i++
		entries = append(entries, Entry{Key(en), strings.TrimSpace(zh), place})
	}
	return entries, faults
}

// wellFormed removes the malformed entries, and adds an error for each to faults.
func wellFormed(entries []Entry, faults []error) ([]Entry, []error) {
	entries = slices.DeleteFunc(entries, func(e Entry) bool {
		_, _, ok := e.formats()
		if !ok {
			faults = append(faults, fmt.Errorf("%s: want two texts with the same verbs", e.Place))
		}
		return !ok
	})
	return entries, faults
}

// formats parses both texts. It reports whether the entry is well formed.
func (e Entry) formats() (en, zh format, ok bool) {
	en, zh = parseFormat(e.EN), parseFormat(e.ZH)
	return en, zh, e.EN != "" && e.ZH != "" && sameVerbs(en, zh)
}

// sameVerbs reports whether zh has the arguments of en, and keeps each %w.
func sameVerbs(en, zh format) bool {
	lost := func(v verb) bool { return v.isMessage() && !zh.isMessage(v.argument) }
	return maps.Equal(en.arguments(), zh.arguments()) && !slices.ContainsFunc(en.verbs, lost)
}

// Key returns text as the catalogue spells it: trimmed, with single spaces.
func Key(text string) string { return strings.Join(strings.Fields(text), " ") }

// Paragraphs splits a help text into the units that the catalogue holds. Empty and indented lines stand alone; others are joined.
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
	if v.letter == 'v' || v.letter == 'w' {
		return 's'
	}
	return v.letter
}

var verbSyntax = regexp.MustCompile(`%%|%([-+#0-9.]*)(?:\[([0-9]+)\])?[a-zA-Z]`)

func parseFormat(text string) (f format) {
	from, argument := 0, 0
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
		f.verbs, from = append(f.verbs, verb{argument, text[m[2]:m[3]], letter}), m[1]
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
