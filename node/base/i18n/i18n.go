// Package i18n translates the program's English texts into Chinese.
//
// The source has English only, and the catalogue in zh/ pairs each format string with its Chinese. Help and output look up their format
// and are formatted afterwards (Printer), so their data is never rewritten.
//
// An error is formatted long before its reader is known, often on another node. Message therefore recognizes the formats in its finished
// text. That keeps language out of replicated state. Text without an entry stays English. See docs/reference/languages.md.
package i18n

import (
	"cmp"
	"strings"
)

// A Language is ZH or EN.
type Language string

// The languages.
const (
	ZH Language = "zh"
	EN Language = "en"
)

// Variable is the environment variable that overrides the locale.
const Variable = "HUTONG_LANG"

// Choose returns the language of an environment: English for an English, C or POSIX locale, and Chinese for any other or none.
func Choose(getenv func(string) string) Language {
	switch primary(cmp.Or(getenv(Variable), getenv("LC_ALL"), getenv("LC_MESSAGES"), getenv("LANG"))) {
	case "en", "c", "posix":
		return EN
	}
	return ZH
}

// Accepted returns Chinese if it comes first in an Accept-Language header, and otherwise English.
func Accepted(header string) Language {
	if primary(header) == "zh" {
		return ZH
	}
	return EN
}

func primary(locale string) string {
	return strings.ToLower(locale[:strings.IndexAny(locale+".", "._-@,; ")])
}
