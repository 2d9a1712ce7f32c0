package i18n

import (
	"io/fs"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// Message translates the finished text of an error or a warning, line by line. It is safe for
// concurrent use, and its work is bounded.
//
// It recognizes the formats that made the text, and keeps their arguments unless the catalogue
// marks them as messages. That cannot tell a name from a message in a format without words, such as
// "%s: %w". A single word stays there. A caller that knows names in the text, such as the files on
// a command line, passes them, and they stay wherever they are. Any other argument that is a time
// is shown as Time shows it.
func (l Language) Message(text string, names ...string) string {
	if l != ZH {
		return text
	}

	data := func(arg string) string {
		if slices.Contains(names, arg) {
			return arg
		}

		return inBeijing(arg)
	}

	if len(names) == 0 || strings.Contains(text, "\x00") {
		return catalogue().translate(text, data)
	}

	var hide, show []string
	for i, name := range slices.SortedFunc(slices.Values(names), func(a, b string) int { return len(b) - len(a) }) {
		mask := "\x00" + strconv.Itoa(i) + "\x00"
		show = append(show, mask, name)
		if strings.Contains(strings.TrimSpace(name), " ") {
			hide = append(hide, name, mask)
		} else { // elsewhere, the word may belong to a format
			hide = append(hide, "\n"+name+":", "\n"+mask+":", ": "+name+":", ": "+mask+":")
		}
	}

	hidden := strings.NewReplacer(hide...).Replace("\n" + text)
	return strings.NewReplacer(show...).Replace(catalogue().translate(hidden, data))[1:]
}

// Explain is Message for an error of this process. It adds the paths in the chain of err to names.
func (l Language) Explain(err error, names ...string) string {
	return l.Message(err.Error(), append(Paths(err), names...)...)
}

// Paths returns the files that the chain of err names.
func Paths(err error) (all []string) {
	switch err := err.(type) { //nolint:errorlint // this walks the chain
	case *fs.PathError:
		return append(Paths(err.Err), err.Path)
	case interface{ Unwrap() error }:
		return Paths(err.Unwrap())
	case interface{ Unwrap() []error }:
		for _, e := range err.Unwrap() {
			all = append(all, Paths(e)...)
		}
	}

	return all
}

// The limits of one translation, since a text may come from a peer. What exceeds them stays English.
const (
	maxLine  = 2048 // bytes
	maxSteps = 20_000
	lineCost = 200 // steps
)

// A pattern with fewer letters than this, such as "%s of %s", could match any sentence.
const distinctive = 12

// separators join the parts of a message.
var separators = map[string]string{": ": "：", "; ": "；", ", ": "，"}

type pattern struct {
	en, zh  format
	longest string // literal
	letters int
	length  int // of all literals
}

// An index recognizes the entries in a finished text. Only Message needs it.
type index struct {
	fixed    map[string]string // the entries without verbs
	patterns []*pattern        // the others
}

var catalogue = sync.OnceValue(func() *index {
	entries, _ := Entries() // TestCatalogue reports the faults
	return newIndex(entries)
})

func newIndex(entries []Entry) *index {
	x := &index{fixed: map[string]string{}}
	for _, e := range entries {
		p := &pattern{en: parseFormat(e.EN), zh: parseFormat(e.ZH)}
		for _, literal := range p.en.literals {
			p.letters += letters(literal)
			p.length += len(literal)
			if len(literal) > len(p.longest) {
				p.longest = literal
			}
		}

		switch {
		case e.EN == e.ZH:
		case len(p.en.verbs) == 0:
			x.fixed[p.longest] = p.zh.literals[0]
		case p.longest != "" && (p.letters > 0 || slices.ContainsFunc(p.zh.verbs, verb.isMessage)):
			// punctuation around data says nothing
			x.patterns = append(x.patterns, p)
		}
	}

	// The first of two equal readings wins, so a whole sentence must precede the patterns that
	// could assemble it.
	slices.SortStableFunc(x.patterns, func(a, b *pattern) int { return b.length - a.length })
	return x
}

func letters(s string) (n int) {
	for _, r := range s {
		if ('a' <= r && r <= 'z') || ('A' <= r && r <= 'Z') {
			n++
		}
	}

	return n
}

// translate returns the Chinese of text. It passes the parts that are no messages through data.
func (x *index) translate(text string, data func(string) string) string {
	var out strings.Builder
	s := search{index: x, data: data, steps: maxSteps}
	for line := range strings.Lines(text) {
		core := strings.TrimSpace(line)
		key := Key(line)
		zh, ok := x.fixed[key]
		if !ok {
			best := s.line(core)
			if key != core {
				best.consider(s.line(key))
			}

			zh = best.text
		}

		out.WriteString(strings.Replace(line, core, zh, 1))
	}

	return out.String()
}

// A reading is one way to translate a text. The one that accounts for most letters wins.
type reading struct {
	text    string
	letters int
}

func (r *reading) consider(other reading) {
	if other.letters > r.letters {
		*r = other
	}
}

type search struct {
	*index
	data       func(string) string
	steps      int        // left
	candidates []*pattern // for the current line
	seen       map[string]reading
}

func (s *search) line(text string) reading {
	if len(text) > maxLine || s.steps <= 0 || !strings.Contains(text, " ") {
		return reading{text: s.data(text)}
	}

	s.steps -= lineCost + len(text)
	s.candidates = nil
	s.seen = map[string]reading{}
	for _, p := range s.patterns {
		if strings.Contains(text, p.longest) {
			s.candidates = append(s.candidates, p)
		}
	}

	return s.read(text)
}

// read translates a part of a line. A single word stays as it is, because it may be a file, an id
// or a code.
func (s *search) read(text string) reading {
	best := reading{text: s.data(text)}
	if !strings.Contains(text, " ") {
		return best
	}

	if zh, ok := s.fixed[text]; ok {
		return reading{zh, letters(text)}
	}

	if r, ok := s.seen[text]; ok {
		return r
	}

	s.steps -= 1 + (len(text)+len(s.candidates))/16
	for _, p := range s.candidates {
		rest, ok := strings.CutPrefix(text, p.en.literals[0])
		if ok && strings.HasSuffix(rest, p.en.literals[len(p.en.verbs)]) {
			s.match(p, rest, nil, &best)
		}
	}

	for i := 0; i+2 < len(text) && s.steps > 0; i++ {
		if text[i+1] != ' ' || separators[text[i:i+2]] == "" || !balanced(text[:i]) {
			continue
		}

		s.steps--
		left := reading{text: separators[text[:2]]}
		rest := text[2:]
		if i > 0 { // the separator stays with the rest, since an entry may start with one
			left = s.read(text[:i])
			rest = text[i:]
		}

		right := s.read(rest)
		best.consider(reading{left.text + right.text, left.letters + right.letters})
	}

	s.seen[text] = best
	return best
}

// match tries each way to divide rest among the verbs of p that have no argument yet.
func (s *search) match(p *pattern, rest string, args []string, best *reading) {
	n := len(args)
	if n == len(p.en.verbs) {
		if rest == "" {
			best.consider(s.fill(p, args))
		}

		return
	}

	next := p.en.literals[n+1]
	end := 0
	if n == len(p.en.verbs)-1 {
		end = max(0, len(rest)-len(next))
	}

	for ; end <= len(rest) && s.steps > 0; end++ {
		skip := strings.Index(rest[end:], next)
		if skip < 0 {
			return
		}

		end += skip
		if next == "" && end < len(rest) && !strings.ContainsRune(" ,;:", rune(rest[end])) {
			continue // adjacent verbs do not divide a word
		}

		s.steps--
		if p.en.fits(n, rest[:end]) {
			s.match(p, rest[end+len(next):], append(args, rest[:end]), best)
		}
	}
}

// fits reports whether verb n can have printed arg.
func (f format) fits(n int, arg string) bool {
	switch f.verbs[n].kind() {
	case 'd', 'f':
		return arg != "" && strings.Trim(arg, "0123456789+-. []") == ""
	case 'q':
		return balanced(arg) && strings.IndexAny(arg, `"'[…`) == 0
	}

	return balanced(arg) && (f.isClause(n) || (!strings.Contains(arg, ": ") && !strings.Contains(arg, "; ")))
}

// isClause reports whether punctuation sets verb n off from the sentence, so that it can hold a
// whole message.
func (f format) isClause(n int) bool {
	before := strings.TrimSpace(f.literals[n])
	after := strings.TrimSpace(f.literals[n+1])
	return (before == "" || strings.ContainsAny(before[len(before)-1:], ":;,(]")) &&
		(after == "" || strings.ContainsAny(after[:1], ":;,.()"))
}

// isObject reports whether verb n stands between the first word and a colon, like the file in "open
// %s: %w".
func (f format) isObject(n int) bool {
	return n == 0 && f.literals[0] != "" && strings.HasPrefix(f.literals[1], ":")
}

// balanced reports whether text ends outside quotation marks. Quoted text is data.
func balanced(text string) bool { return (strings.Count(text, `"`)-strings.Count(text, `\"`))%2 == 0 }

// fill returns the Chinese of p with its arguments, or the zero reading if the match is accidental.
func (s *search) fill(p *pattern, args []string) reading {
	out := reading{p.zh.literals[0], p.letters}
	values := map[int]string{}
	for n, v := range p.en.verbs {
		r := reading{text: s.data(args[n])}
		if v.kind() == 's' {
			if p.zh.isMessage(v.argument) {
				r = s.read(args[n])
			}

			unknownProse := strings.Count(args[n], " ") > 1 && r.letters == 0 && letters(args[n]) > len(args[n])/2
			if unknownProse && p.letters < distinctive && !p.en.isClause(n) && !p.en.isObject(n) {
				return reading{}
			}
		}

		values[v.argument] = r.text
		out.letters += r.letters
	}

	for n, v := range p.zh.verbs {
		out.text += s.word(v, values[v.argument]) + p.zh.literals[n+1]
	}

	return out
}

// word translates arg if v marks it as a word of the program. An unknown word stays.
func (x *index) word(v verb, arg string) string {
	switch v.letter {
	case 'S': // a suspended licence is 暂扣, whereas the entry, for members and anchors, has 暂停
		if status, err := statuslog.ParseStatus(arg); err == nil {
			return status.Chinese()
		}
	case 'W':
		if zh, ok := x.fixed[arg]; ok {
			return zh
		}
	}

	return arg
}
