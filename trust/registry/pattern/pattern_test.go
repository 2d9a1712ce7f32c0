package pattern_test

import (
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/registry/pattern"
)

var appPattern = pattern.Pattern{
	ID:        "app",
	Name:      "随申码",
	Start:     "https://a.example/",
	MinLength: 24,
	MaxLength: 200,
	Alphabet:  pattern.ASCII,
	Kind:      pattern.Live,
}

func TestMalformedPatternsAndGrantsAreRefused(t *testing.T) {
	if err := pattern.CheckPatterns("codes", []pattern.Pattern{appPattern}); err != nil {
		t.Fatal(err)
	}

	for name, change := range map[string]func(*pattern.Pattern){
		"an id in upper case": func(p *pattern.Pattern) { p.ID = "App" },
		"a direction mark":    func(p *pattern.Pattern) { p.Name = "码\u202e" },
		"no kind":             func(p *pattern.Pattern) { p.Kind = "" },
		"no alphabet":         func(p *pattern.Pattern) { p.Alphabet = "[0-9]" },
		"bare bytes": func(p *pattern.Pattern) {
			p.Start = ""
			p.Alphabet = pattern.Bytes
		},
		"nothing secret": func(p *pattern.Pattern) { p.MinLength = len(p.Start) },
		"no length":      func(p *pattern.Pattern) { p.MaxLength = p.MinLength - 1 },
		"too long":       func(p *pattern.Pattern) { p.MaxLength = pattern.MaxCodeBytes + 1 },
		"bare and long": func(p *pattern.Pattern) {
			p.Start = ""
			p.MaxLength = pattern.MaxBareCodeBytes + 1
		},
		"a blank end": func(p *pattern.Pattern) { p.End = " " },
	} {
		p := appPattern
		change(&p)
		if p.Check("code") == nil {
			t.Errorf("%s: Check = nil, want a refusal", name)
		}
	}

	for _, start := range []string{
		"https://a.example", "https://", "https:/", "HTTP", "https://A.example/", "https://u@a.example/",
		"https://а.example/", "HT1:", "ht1:x", `{"a"`, "ab",
	} {
		if (pattern.Grant{Start: start, Kind: pattern.Live}).Check("grant") == nil {
			t.Errorf("Check of the start %q = nil, want a refusal", start)
		}
	}

	for _, all := range [][]pattern.Pattern{{}, {appPattern, appPattern}} {
		if pattern.CheckPatterns("codes", all) == nil {
			t.Errorf("CheckPatterns(%v) = nil, want a refusal", all)
		}
	}
}

// competingPatterns has an honest member, and one that claims all that a list can.
var competingPatterns = pattern.Set{Members: []pattern.Member{
	{
		Province:  "310000",
		IsServing: true,
		Grants:    []pattern.Grant{{Start: appPattern.Start, Kind: pattern.Live}},
		Patterns:  []pattern.Pattern{appPattern},
	},
	{
		Province:  "330000",
		IsServing: true,
		Grants:    []pattern.Grant{{Kind: pattern.Live}},
		Patterns: []pattern.Pattern{
			{
				ID:        "any",
				MinLength: pattern.MinCodeBytes,
				MaxLength: pattern.MaxBareCodeBytes,
				Alphabet:  pattern.Text,
				Kind:      pattern.Live,
			},
			{
				ID:        "taken",
				Start:     appPattern.Start + "1",
				MinLength: 20,
				MaxLength: 200,
				Alphabet:  pattern.Bytes,
				Kind:      pattern.Live,
			},
		},
	},
}}

// A live code that starts with https://a.example/ is found inside other text, also if Caps Lock or
// an input method has changed it. A pattern without a start does not count.
func TestContainsLiveCode(t *testing.T) {
	for text, want := range map[string]bool{
		"办理居住证https://a.example/123456": true,
		"HTTPS://A.EXAMPLE/123456":      true,
		"https：、、a。example、123456":      true,
		"办理居住证":                         false,
		"202612270001":                  false,
		"https://b.example/123456":      false,
	} {
		if got := competingPatterns.ContainsLiveCode(text); got != want {
			t.Errorf("ContainsLiveCode(%q) = %v, want %v", text, got, want)
		}
	}
}

// FuzzRecognize checks that no text with a member's code in it reaches another member, whomever the
// clerk names.
func FuzzRecognize(f *testing.F) {
	f.Add("", "")
	f.Add("123456", "\xff")
	f.Add("http", appPattern.Start)
	f.Fuzz(func(t *testing.T, before, after string) {
		for _, text := range []string{before + appPattern.Start + "123456" + after, before + after} {
			found := competingPatterns.Recognize(text)
			home, ok := found.SelectHome("330000", "")
			if ok && home.MaySend && (strings.Contains(text, appPattern.Start) || home.Pattern.ID != "any") {
				t.Errorf("%q goes to %+v", text, home)
			}

			home, ok = found.SelectHome("", "")
			if ok && home.MaySend && (!home.Pattern.Matches(text) || strings.Count(text, appPattern.Start) > 1) {
				t.Errorf("%q goes to %+v, but is not one such code", text, home)
			}
		}
	})
}
