package i18n

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// properNames are the products, formats and programs that have no Chinese name.
var properNames = strings.Fields(`Raft Linux Unix Windows Go OpenID Connect Noise Office Word Excel Pod Service Secret
	http https zip gzip zlib pcap pcapng systemd root shell bash zsh fish powershell zh en
	deb rpm sudo chmod rm dmesg smartctl iostat tcpdump tshark openssl icacls Java java jar`)

var (
	// literalPattern matches what a reader types or looks for: quotations, verbs, our commands, and the
	// field that starts a message.
	literalPattern = regexp.MustCompile("`[^`]*`" + `|“[^”]*”|"[^"]*"|%[-+#0-9.\[\]]*[a-zA-Z]|hutong( [a-z-]+)*|^[A-Za-z]+：`)
	latinPattern   = regexp.MustCompile(`[A-Za-z0-9_./$:=+\[\]-]+`)
	// plainWord excludes acronyms such as SM2 and TLCP, flags, files and settings.
	plainWord = regexp.MustCompile(`^[A-Za-z][a-z]+$`)
)

func englishWordsIn(zh string) []string {
	words := latinPattern.FindAllString(literalPattern.ReplaceAllString(zh, " "), -1)
	return slices.DeleteFunc(words, func(w string) bool {
		return !plainWord.MatchString(w) || slices.Contains(properNames, w)
	})
}

func TestChineseHasNoEnglish(t *testing.T) {
	entries, _ := Entries()
	for _, e := range entries {
		if english := englishWordsIn(e.ZH); e.EN != e.ZH && len(english) > 0 {
			t.Errorf("%s: translate %q, or put a field or a value in “”: %s", e.Location, english, e.ZH)
		}
	}

	got := englishWordsIn("用 --dir 和 SM2 核对 id，应为“ofd”（Raft crash）")
	if !slices.Equal(got, []string{"id", "crash"}) {
		t.Errorf("englishWordsIn() = %q, want id and crash", got)
	}
}

// discardedTerms are synonyms of terms in the glossary.
var discardedTerms = regexp.MustCompile(`领导|声明密钥|叶子|签发机构|签发者|签发方|签章人|盖章机构|签发省|信任列表`)

// 口令 is a passphrase and nothing else, and a token is 令牌.
func TestCatalogueUsesGlossaryTerms(t *testing.T) {
	token := regexp.MustCompile(`(?i)(^| )tokens?($|[ ,;:.'])`)
	entries, _ := Entries()
	for _, e := range entries {
		if token.MatchString(e.EN) && e.EN != e.ZH && !strings.Contains(e.ZH, "令牌") {
			t.Errorf("%s: want 令牌 for a token: %s", e.Location, e.ZH)
		}

		if term := discardedTerms.FindString(e.ZH); term != "" {
			t.Errorf("%s: replace %s with the term in docs/zh-CN/glossary.md: %s", e.Location, term, e.ZH)
		}

		if strings.Contains(e.ZH, "口令") && !strings.Contains(strings.ToLower(e.EN), "passphrase") {
			t.Errorf("%s: want 口令 only for a passphrase: %s", e.Location, e.ZH)
		}
	}
}
