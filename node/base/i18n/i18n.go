// Package i18n translates the program's English texts into Chinese.
//
// As with gettext, the source has only English, and a catalogue (the files in zh/) pairs each
// format string with its Chinese. For help and ordinary output, a Printer looks up the format first
// and then inserts the arguments, so data is never rewritten.
//
// Errors need a different mechanism, because an error is formatted long before its reader's
// language is known, often on another node, and may be stored in replicated state. Errors therefore
// stay English until they are shown. Message then matches the finished text against the catalogue's
// formats, recovers the arguments, and formats them again in Chinese. Text that matches no entry
// stays English.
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

// LanguageEnvVar is the environment variable that overrides the locale.
const LanguageEnvVar = "HUTONG_LANG"

// FromEnv returns the language of an environment: English for an English, C or POSIX locale, and
// Chinese for any other or none.
func FromEnv(getenv func(string) string) Language {
	switch primarySubtag(cmp.Or(getenv(LanguageEnvVar), getenv("LC_ALL"), getenv("LC_MESSAGES"), getenv("LANG"))) {
	case "en", "c", "posix":
		return EN
	}

	return ZH
}

// FromAcceptLanguage returns Chinese if it comes first in an Accept-Language header, and otherwise
// English.
func FromAcceptLanguage(header string) Language {
	if primarySubtag(header) == "zh" {
		return ZH
	}

	return EN
}

func primarySubtag(locale string) string {
	return strings.ToLower(locale[:strings.IndexAny(locale+".", "._-@,; ")])
}
