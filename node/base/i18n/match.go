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
// It recognizes the formats that produced the text, and leaves their arguments unchanged unless the
// catalogue marks them as messages. In a format without words, such as "%s: %w", it cannot tell a
// name from a message, so it leaves a single word there untranslated. A caller that knows of names
// in the text, such as the files on a command line, can pass them so that they are left unchanged
// wherever they appear. Any other argument that is a time is formatted as by Time.
func (l Language) Message(text string, names ...string) string {
	if l != ZH {
		return text
	}

	formatData := func(arg string) string {
		if slices.Contains(names, arg) {
			return arg
		}

		return toBeijingTime(arg)
	}

	if len(names) == 0 || strings.Contains(text, "\x00") {
		return catalogueIndex().translate(text, formatData)
	}

	var maskPairs, unmaskPairs []string
	for i, name := range slices.SortedFunc(slices.Values(names), func(a, b string) int { return len(b) - len(a) }) {
		mask := "\x00" + strconv.Itoa(i) + "\x00"
		unmaskPairs = append(unmaskPairs, mask, name)
		if strings.Contains(strings.TrimSpace(name), " ") {
			maskPairs = append(maskPairs, name, mask)
		} else { // elsewhere, the word may belong to a format
			maskPairs = append(maskPairs, "\n"+name+":", "\n"+mask+":", ": "+name+":", ": "+mask+":")
		}
	}

	maskedText := strings.NewReplacer(maskPairs...).Replace("\n" + text)
	return strings.NewReplacer(unmaskPairs...).Replace(catalogueIndex().translate(maskedText, formatData))[1:]
}

// Explain is Message for an error of this process. It adds the paths in the chain of err to names.
func (l Language) Explain(err error, names ...string) string {
	return l.Message(err.Error(), append(ErrorPaths(err), names...)...)
}

// ErrorPaths returns the files that the chain of err names.
func ErrorPaths(err error) (paths []string) {
	switch err := err.(type) { //nolint:errorlint // this walks the chain
	case *fs.PathError:
		return append(ErrorPaths(err.Err), err.Path)
	case interface{ Unwrap() error }:
		return ErrorPaths(err.Unwrap())
	case interface{ Unwrap() []error }:
		for _, e := range err.Unwrap() {
			paths = append(paths, ErrorPaths(e)...)
		}
	}

	return paths
}

// These limits bound one translation, since a text may come from a peer. Text that exceeds them
// stays in English.
const (
	maxLineBytes = 2048
	maxSteps     = 20_000
	stepsPerLine = 200
)

// A pattern with fewer letters than this, such as "%s of %s", could match any sentence.
const minDistinctiveLetters = 12

// separators join the parts of a message.
var separators = map[string]string{": ": "：", "; ": "；", ", ": "，"}

type pattern struct {
	en, zh         format
	longestLiteral string
	letterCount    int
	literalLength  int // total length of all literals
}

// An index recognizes the entries in a finished text. Only Message needs it.
type index struct {
	fixedEntries map[string]string // the entries without verbs
	patterns     []*pattern        // the entries with verbs
}

var catalogueIndex = sync.OnceValue(func() *index {
	entries, _ := Entries() // TestCatalogue reports the errors
	return newIndex(entries)
})

func newIndex(entries []Entry) *index {
	idx := &index{fixedEntries: map[string]string{}}
	for _, entry := range entries {
		p := &pattern{en: parseFormat(entry.EN), zh: parseFormat(entry.ZH)}
		for _, literal := range p.en.literals {
			p.letterCount += countLetters(literal)
			p.literalLength += len(literal)
			if len(literal) > len(p.longestLiteral) {
				p.longestLiteral = literal
			}
		}

		switch {
		case entry.EN == entry.ZH:
		case len(p.en.verbs) == 0:
			idx.fixedEntries[p.longestLiteral] = p.zh.literals[0]
		case p.longestLiteral != "" && (p.letterCount > 0 || slices.ContainsFunc(p.zh.verbs, verb.isMessage)):
			// Punctuation around data is not enough to identify an entry.
			idx.patterns = append(idx.patterns, p)
		}
	}

	// The first of two equally good translations wins, so a whole sentence must precede the
	// patterns that could assemble it.
	slices.SortStableFunc(idx.patterns, func(a, b *pattern) int { return b.literalLength - a.literalLength })
	return idx
}

func countLetters(s string) (n int) {
	for _, r := range s {
		if ('a' <= r && r <= 'z') || ('A' <= r && r <= 'Z') {
			n++
		}
	}

	return n
}

// translate returns the Chinese for text. It passes the parts that are not messages through
// formatData.
func (x *index) translate(text string, formatData func(string) string) string {
	var out strings.Builder
	s := search{index: x, formatData: formatData, stepsLeft: maxSteps}
	for line := range strings.Lines(text) {
		trimmedLine := strings.TrimSpace(line)
		key := Key(line)
		zh, ok := x.fixedEntries[key]
		if !ok {
			best := s.translateLine(trimmedLine)
			if key != trimmedLine {
				best.replaceIfBetter(s.translateLine(key))
			}

			zh = best.text
		}

		out.WriteString(strings.Replace(line, trimmedLine, zh, 1))
	}

	return out.String()
}

// A translation is one way to translate a text. The translation that accounts for the most letters
// wins.
type translation struct {
	text           string
	matchedLetters int
}

func (t *translation) replaceIfBetter(candidate translation) {
	if candidate.matchedLetters > t.matchedLetters {
		*t = candidate
	}
}

type search struct {
	*index
	formatData func(string) string
	stepsLeft  int
	candidates []*pattern // for the current line
	bestByText map[string]translation
}

func (s *search) translateLine(text string) translation {
	if len(text) > maxLineBytes || s.stepsLeft <= 0 || !strings.Contains(text, " ") {
		return translation{text: s.formatData(text)}
	}

	s.stepsLeft -= stepsPerLine + len(text)
	s.candidates = nil
	s.bestByText = map[string]translation{}
	for _, p := range s.patterns {
		if strings.Contains(text, p.longestLiteral) {
			s.candidates = append(s.candidates, p)
		}
	}

	return s.translatePart(text)
}

// translatePart translates a part of a line. A single word stays as it is, because it may be a
// file, an id or a code.
func (s *search) translatePart(text string) translation {
	best := translation{text: s.formatData(text)}
	if !strings.Contains(text, " ") {
		return best
	}

	if zh, ok := s.fixedEntries[text]; ok {
		return translation{zh, countLetters(text)}
	}

	if r, ok := s.bestByText[text]; ok {
		return r
	}

	s.stepsLeft -= 1 + (len(text)+len(s.candidates))/16
	for _, p := range s.candidates {
		rest, ok := strings.CutPrefix(text, p.en.literals[0])
		if ok && strings.HasSuffix(rest, p.en.literals[len(p.en.verbs)]) {
			s.matchPattern(p, rest, nil, &best)
		}
	}

	for i := 0; i+2 < len(text) && s.stepsLeft > 0; i++ {
		if text[i+1] != ' ' || separators[text[i:i+2]] == "" || !hasBalancedQuotes(text[:i]) {
			continue
		}

		s.stepsLeft--
		left := translation{text: separators[text[:2]]}
		rest := text[2:]
		if i > 0 { // the separator stays with the rest, since an entry may start with one
			left = s.translatePart(text[:i])
			rest = text[i:]
		}

		right := s.translatePart(rest)
		best.replaceIfBetter(translation{left.text + right.text, left.matchedLetters + right.matchedLetters})
	}

	s.bestByText[text] = best
	return best
}

// matchPattern tries each way to divide rest among the verbs of p that have no argument yet.
func (s *search) matchPattern(p *pattern, rest string, args []string, best *translation) {
	n := len(args)
	if n == len(p.en.verbs) {
		if rest == "" {
			best.replaceIfBetter(s.fillPattern(p, args))
		}

		return
	}

	nextLiteral := p.en.literals[n+1]
	end := 0
	if n == len(p.en.verbs)-1 {
		end = max(0, len(rest)-len(nextLiteral))
	}

	for ; end <= len(rest) && s.stepsLeft > 0; end++ {
		skip := strings.Index(rest[end:], nextLiteral)
		if skip < 0 {
			return
		}

		end += skip
		if nextLiteral == "" && end < len(rest) && !strings.ContainsRune(" ,;:", rune(rest[end])) {
			continue // adjacent verbs do not divide a word
		}

		s.stepsLeft--
		if p.en.canHavePrinted(n, rest[:end]) {
			s.matchPattern(p, rest[end+len(nextLiteral):], append(args, rest[:end]), best)
		}
	}
}

// canHavePrinted reports whether verb n can have printed arg.
func (f format) canHavePrinted(n int, arg string) bool {
	switch f.verbs[n].kind() {
	case 'd', 'f':
		return arg != "" && strings.Trim(arg, "0123456789+-. []") == ""
	case 'q':
		return hasBalancedQuotes(arg) && strings.IndexAny(arg, `"'[…`) == 0
	}

	return hasBalancedQuotes(arg) && (f.isClause(n) || (!strings.Contains(arg, ": ") && !strings.Contains(arg, "; ")))
}

// isClause reports whether punctuation sets verb n off from the sentence, so that it can hold a
// whole message.
func (f format) isClause(n int) bool {
	textBefore := strings.TrimSpace(f.literals[n])
	textAfter := strings.TrimSpace(f.literals[n+1])
	return (textBefore == "" || strings.ContainsAny(textBefore[len(textBefore)-1:], ":;,(]")) &&
		(textAfter == "" || strings.ContainsAny(textAfter[:1], ":;,.()"))
}

// isObject reports whether verb n stands between the first word and a colon, like the file in "open
// %s: %w".
func (f format) isObject(n int) bool {
	return n == 0 && f.literals[0] != "" && strings.HasPrefix(f.literals[1], ":")
}

// hasBalancedQuotes reports whether text ends outside quotation marks. Quoted text is data.
func hasBalancedQuotes(text string) bool {
	return (strings.Count(text, `"`)-strings.Count(text, `\"`))%2 == 0
}

// fillPattern returns the Chinese of p with its arguments, or the zero translation if the match is
// accidental.
func (s *search) fillPattern(p *pattern, args []string) translation {
	out := translation{p.zh.literals[0], p.letterCount}
	values := map[int]string{}
	for n, v := range p.en.verbs {
		r := translation{text: s.formatData(args[n])}
		if v.kind() == 's' {
			if p.zh.isMessage(v.argNumber) {
				r = s.translatePart(args[n])
			}

			isUnknownProse := strings.Count(args[n], " ") > 1 && r.matchedLetters == 0 &&
				countLetters(args[n]) > len(args[n])/2
			if isUnknownProse && p.letterCount < minDistinctiveLetters && !p.en.isClause(n) && !p.en.isObject(n) {
				return translation{}
			}
		}

		values[v.argNumber] = r.text
		out.matchedLetters += r.matchedLetters
	}

	for n, v := range p.zh.verbs {
		out.text += s.translateWord(v, values[v.argNumber]) + p.zh.literals[n+1]
	}

	return out
}

// translateWord translates arg if v marks it as a word of the program. An unknown word is left
// unchanged.
func (x *index) translateWord(v verb, arg string) string {
	switch v.letter {
	case 'S': // A suspended licence is 暂扣, whereas the catalogue entry, which is for members and anchors, has 暂停.
		if status, err := statuslog.ParseStatus(arg); err == nil {
			return status.Chinese()
		}
	case 'W':
		if zh, ok := x.fixedEntries[arg]; ok {
			return zh
		}
	}

	return arg
}
