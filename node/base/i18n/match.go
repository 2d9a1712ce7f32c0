package i18n

import (
	"io/fs"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// TranslateMessage translates the finished text of an error or a warning, line by line. It is safe
// for concurrent use, and its work is bounded.
//
// It recognizes the formats that produced the text, and leaves their arguments unchanged unless the
// catalogue marks them as messages. In a format without words, such as "%s: %w", it cannot tell a
// name from a message, so it leaves a single word there untranslated. A caller that knows of names
// in the text, such as the files on a command line, can pass them so that they are left unchanged
// wherever they appear. Any other argument that is a time or a duration is formatted as by Sprintf.
func (l Language) TranslateMessage(text string, verbatimNames ...string) string {
	if l != ZH {
		return text
	}

	formatData := func(arg string) string {
		if slices.Contains(verbatimNames, arg) {
			return arg
		}

		return toChineseDuration(toBeijingTime(arg))
	}

	if len(verbatimNames) == 0 || strings.Contains(text, "\x00") {
		return catalogueIndex().translate(text, formatData)
	}

	var maskPairs, unmaskPairs []string
	longestFirst := slices.SortedFunc(slices.Values(verbatimNames), func(a, b string) int { return len(b) - len(a) })
	for i, name := range longestFirst {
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

// TranslateError is TranslateMessage for an error of this process. It adds the paths in the chain
// of err to verbatimNames.
func (l Language) TranslateError(err error, verbatimNames ...string) string {
	return l.TranslateMessage(err.Error(), append(ErrorPaths(err), verbatimNames...)...)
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
	en, zh         parsedFormat
	longestLiteral string
	letterCount    int
	literalLength  int // total length of all literals
}

// A messageIndex recognizes the entries in a finished text. Only TranslateMessage needs it.
type messageIndex struct {
	fixedEntries map[string]string // the entries without verbs
	patterns     []*pattern        // the entries with verbs
}

var catalogueIndex = sync.OnceValue(func() *messageIndex {
	entries, _ := Entries() // TestCatalogue reports the errors
	return newIndex(entries)
})

func newIndex(entries []Entry) *messageIndex {
	idx := &messageIndex{fixedEntries: map[string]string{}}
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
		isLower := 'a' <= r && r <= 'z'
		isUpper := 'A' <= r && r <= 'Z'
		if isLower || isUpper {
			n++
		}
	}

	return n
}

// translate returns the Chinese for text. It passes the parts that are not messages through
// formatData.
func (m *messageIndex) translate(text string, formatData func(string) string) string {
	var out strings.Builder
	s := messageMatcher{messageIndex: m, formatData: formatData, stepsLeft: maxSteps}
	for line := range strings.Lines(text) {
		trimmedLine := strings.TrimSpace(line)
		key := CatalogueKey(line)
		zh, ok := m.fixedEntries[key]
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

type messageMatcher struct {
	*messageIndex
	formatData        func(string) string
	stepsLeft         int
	candidatePatterns []*pattern // for the current line
	bestByText        map[string]translation
}

func (m *messageMatcher) translateLine(text string) translation {
	if len(text) > maxLineBytes || m.stepsLeft <= 0 || !strings.Contains(text, " ") {
		return translation{text: m.formatData(text)}
	}

	m.stepsLeft -= stepsPerLine + len(text)
	m.candidatePatterns = nil
	m.bestByText = map[string]translation{}
	for _, p := range m.patterns {
		if strings.Contains(text, p.longestLiteral) {
			m.candidatePatterns = append(m.candidatePatterns, p)
		}
	}

	return m.translatePart(text)
}

// translatePart translates a part of a line. A single word stays as it is, because it may be a
// file, an id or a code.
func (m *messageMatcher) translatePart(text string) translation {
	best := translation{text: m.formatData(text)}
	if !strings.Contains(text, " ") {
		return best
	}

	if zh, ok := m.fixedEntries[text]; ok {
		return translation{zh, countLetters(text)}
	}

	if r, ok := m.bestByText[text]; ok {
		return r
	}

	m.stepsLeft -= 1 + (len(text)+len(m.candidatePatterns))/16
	for _, p := range m.candidatePatterns {
		rest, ok := strings.CutPrefix(text, p.en.literals[0])
		if ok && strings.HasSuffix(rest, p.en.literals[len(p.en.verbs)]) {
			m.matchPattern(p, rest, nil, &best)
		}
	}

	for i := 0; i+2 < len(text) && m.stepsLeft > 0; i++ {
		if text[i+1] != ' ' || separators[text[i:i+2]] == "" || !hasBalancedQuotes(text[:i]) {
			continue
		}

		m.stepsLeft--
		left := translation{text: separators[text[:2]]}
		rest := text[2:]
		if i > 0 { // the separator stays with the rest, since an entry may start with one
			left = m.translatePart(text[:i])
			rest = text[i:]
		}

		right := m.translatePart(rest)
		best.replaceIfBetter(translation{left.text + right.text, left.matchedLetters + right.matchedLetters})
	}

	m.bestByText[text] = best
	return best
}

// matchPattern tries each way to divide rest among the verbs of p that have no argument yet.
func (m *messageMatcher) matchPattern(p *pattern, rest string, args []string, best *translation) {
	verbIndex := len(args)
	if verbIndex == len(p.en.verbs) {
		if rest == "" {
			best.replaceIfBetter(m.fillPattern(p, args))
		}

		return
	}

	nextLiteral := p.en.literals[verbIndex+1]
	end := 0
	if verbIndex == len(p.en.verbs)-1 {
		end = max(0, len(rest)-len(nextLiteral))
	}

	for ; end <= len(rest) && m.stepsLeft > 0; end++ {
		skip := strings.Index(rest[end:], nextLiteral)
		if skip < 0 {
			return
		}

		end += skip
		if nextLiteral == "" && end < len(rest) && !strings.ContainsRune(" ,;:", rune(rest[end])) {
			continue // adjacent verbs do not divide a word
		}

		m.stepsLeft--
		if p.en.canHavePrinted(verbIndex, rest[:end]) {
			m.matchPattern(p, rest[end+len(nextLiteral):], append(args, rest[:end]), best)
		}
	}
}

// canHavePrinted reports whether verb n can have printed arg.
func (f parsedFormat) canHavePrinted(n int, arg string) bool {
	switch f.verbs[n].kind() {
	case 'd', 'f':
		return arg != "" && strings.Trim(arg, "0123456789+-. []") == ""
	case 'q':
		return hasBalancedQuotes(arg) && strings.IndexAny(arg, `"'[…`) == 0
	}

	if !hasBalancedQuotes(arg) {
		return false
	}

	return f.isClause(n) || (!strings.Contains(arg, ": ") && !strings.Contains(arg, "; "))
}

// isClause reports whether punctuation sets verb n off from the sentence, so that it can hold a
// whole message.
func (f parsedFormat) isClause(n int) bool {
	textBefore := strings.TrimSpace(f.literals[n])
	textAfter := strings.TrimSpace(f.literals[n+1])
	startsClause := textBefore == "" || strings.ContainsAny(textBefore[len(textBefore)-1:], ":;,(]")
	endsClause := textAfter == "" || strings.ContainsAny(textAfter[:1], ":;,.()")
	return startsClause && endsClause
}

// isOperationTarget reports whether verb n stands between the first word and a colon, like the file
// in "open %s: %w".
func (f parsedFormat) isOperationTarget(n int) bool {
	return n == 0 && f.literals[0] != "" && strings.HasPrefix(f.literals[1], ":")
}

// hasBalancedQuotes reports whether text ends outside quotation marks. Quoted text is data.
func hasBalancedQuotes(text string) bool {
	return (strings.Count(text, `"`)-strings.Count(text, `\"`))%2 == 0
}

// fillPattern returns the Chinese of p with its arguments, or the zero translation if the match is
// accidental.
func (m *messageMatcher) fillPattern(p *pattern, args []string) translation {
	out := translation{p.zh.literals[0], p.letterCount}
	textsByArgNumber := map[int]string{}
	for n, v := range p.en.verbs {
		argTranslation := translation{text: m.formatData(args[n])}
		if v.kind() == 's' {
			if p.zh.isMessageArg(v.argNumber) {
				argTranslation = m.translatePart(args[n])
			}

			isUnknownProse := strings.Count(args[n], " ") > 1 && argTranslation.matchedLetters == 0 &&
				countLetters(args[n]) > len(args[n])/2
			if isUnknownProse && p.letterCount < minDistinctiveLetters && !p.en.isClause(n) &&
				!p.en.isOperationTarget(n) {
				return translation{}
			}
		}

		textsByArgNumber[v.argNumber] = argTranslation.text
		out.matchedLetters += argTranslation.matchedLetters
	}

	for n, v := range p.zh.verbs {
		out.text += m.translateWord(v, textsByArgNumber[v.argNumber]) + p.zh.literals[n+1]
	}

	return out
}

// translateWord translates arg if v marks it as a word of the program. An unknown word is left
// unchanged.
func (m *messageIndex) translateWord(v verb, arg string) string {
	switch v.letter {
	case 'S': // A suspended licence is 暂扣, whereas the catalogue entry, which is for members and anchors, has 暂停.
		if status, err := statuslog.ParseStatus(arg); err == nil {
			return status.Chinese()
		}
	case 'W':
		if zh, ok := m.fixedEntries[arg]; ok {
			return zh
		}
	}

	return arg
}
