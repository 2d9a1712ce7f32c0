package i18n

import (
	"cmp"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A Printer writes human-readable output. It is deliberately not an io.Writer, so that no output
// bypasses the catalogue by accident.
type Printer struct {
	Language
	Out io.Writer
}

// NewPrinter returns a Printer in language l.
func (l Language) NewPrinter(out io.Writer) Printer { return Printer{l, out} }

// Printf writes the result of Sprintf in one write, and ignores a failure.
func (p Printer) Printf(format string, args ...any) {
	_, _ = io.WriteString(p.Out, p.Sprintf(format, args...))
}

// Sprintf translates each line of format and then fills in args. A line without an entry stays as
// it is.
//
// An argument is data and is printed as fmt prints it, with these exceptions: a phrase.Text is
// translated in the same way; an error goes through TranslateError, a phrase.Message through
// TranslateMessage; an api.Sentence gives its text in l; a trust.Time goes through FormatTime. In
// Chinese, a phrase.Term is looked up as "set:value", and a status or a duration is written in
// Chinese words. In English, "%d peers" becomes "1 peer": see singularize.
func (l Language) Sprintf(format string, args ...any) string {
	if false {
		_ = fmt.Sprintf(format, args...) // makes go vet check the callers
	}

	localizedArgs := make([]any, len(args))
	for i, arg := range args {
		localizedArgs[i] = l.localizeArg(arg)
	}

	if l == ZH {
		return fmt.Sprintf(chineseFormat(translations(), format), localizedArgs...)
	}

	return fmt.Sprintf(singularize(format, args), localizedArgs...)
}

func (l Language) localizeArg(arg any) any {
	switch arg := arg.(type) {
	case phrase.Text:
		return l.Sprintf(arg.Format, arg.Args...)
	case phrase.Message:
		return l.TranslateMessage(string(arg))
	case api.Sentence:
		return l.Pick(arg.ZH, arg.EN)
	case error:
		return l.TranslateError(arg)
	case trust.Time:
		return l.FormatTime(arg)
	case phrase.Term:
		if l == ZH {
			return cmp.Or(translations()[arg.Set+":"+arg.Value], arg.Value)
		}
	case statuslog.Status:
		return l.Pick(arg.Chinese(), arg.String())
	case time.Duration:
		return l.Pick(chineseDuration(arg), arg.String())
	}

	return arg
}

// Sentence returns the result of Sprintf in both languages, for a response whose reader is not known.
func Sentence(format string, args ...any) api.Sentence {
	return api.Sentence{ZH: ZH.Sprintf(format, args...), EN: EN.Sprintf(format, args...)}
}

// Printable replaces the characters that could control a terminal or reorder a line.
func Printable(s string) string {
	return strings.Map(func(r rune) rune {
		if !unicode.IsGraphic(r) {
			return unicode.ReplacementChar
		}

		return r
	}, s)
}

// Translate translates a text of the program that has no arguments, such as help.
func (l Language) Translate(text string) string {
	return l.Sprintf("%s", phrase.Word(text))
}

// Pick chooses between texts that come in both languages, such as the reasons of a verdict.
func (l Language) Pick(zh, en string) string {
	if l == ZH {
		return zh
	}

	return en
}

// chineseFormat returns the Chinese of an English format. Its verbs are those of the English, each
// with the number of its argument.
func chineseFormat(chineseByKey map[string]string, english string) string {
	var out strings.Builder
	// These verbs are numbered across all lines, whereas an entry counts from its own start.
	verbs := parseFormat(english).verbs
	for line := range strings.Lines(english) {
		trimmedLine := strings.TrimSpace(line)
		en, zh, ok := Entry{EN: trimmedLine, ZH: chineseByKey[CatalogueKey(trimmedLine)]}.parseFormats()
		if !ok {
			zh = en
		}

		indexedVerbs := map[int]string{}
		for n, v := range en.verbs {
			indexedVerbs[v.argNumber] = "%" + v.flags + "[" + strconv.Itoa(verbs[n].argNumber) + "]" + string(v.letter)
		}

		verbs = verbs[len(en.verbs):]
		text := ""
		for n, literal := range zh.literals {
			text += strings.ReplaceAll(literal, "%", "%%")
			if n < len(zh.verbs) {
				text += indexedVerbs[zh.verbs[n].argNumber]
			}
		}

		out.WriteString(strings.Replace(line, trimmedLine, text, 1))
	}

	return out.String()
}
