package national_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// newCatalogue returns n examples with texts of a usual length: a name of 10 characters, 36 in
// English, and a body of 8.
func newCatalogue(n int) (all national.Catalogue) {
	for i := range n {
		all = append(all, national.CredentialType{
			Code:      fmt.Sprintf("11990000000000%07d", i),
			NameZH:    "示例经营许可证第" + string(rune('一'+i)) + "类",
			NameEN:    fmt.Sprintf("Example licence to operate, no. %04d", i),
			DefinedBy: "示例监督管理总局",
		})
	}

	return all
}

func TestCatalogueIsChecked(t *testing.T) {
	for name, corrupt := range map[string]func(*national.Catalogue){
		"too many":     func(c *national.Catalogue) { *c = newCatalogue(national.LimitsOf(2).CatalogueEntries + 1) },
		"out of order": func(c *national.Catalogue) { slices.Reverse(*c) },
		"a code twice": func(c *national.Catalogue) { (*c)[1].Code = (*c)[0].Code },
		"a pattern":    func(c *national.Catalogue) { (*c)[1].Code = "2*" },
		"no name":      func(c *national.Catalogue) { (*c)[0].NameZH = "" },
		"no body":      func(c *national.Catalogue) { (*c)[0].DefinedBy = "" },
		"a long name": func(c *national.Catalogue) {
			(*c)[0].NameZH = strings.Repeat("证", national.MaxTypeNameRunes+1)
		},
		"markup":            func(c *national.Catalogue) { (*c)[0].NameEN = "<img src=x>" },
		"a terminal escape": func(c *national.Catalogue) { (*c)[0].NameZH = "证\x1b[2J" },
		"a direction mark":  func(c *national.Catalogue) { (*c)[0].DefinedBy = "部\u202e" },
		"none of the ten":   func(c *national.Catalogue) { (*c)[0].Kind = "借书证" },
		"too much text": func(c *national.Catalogue) {
			*c = newCatalogue(1000)
			for i := range *c {
				(*c)[i].DefinedBy = strings.Repeat("部", national.MaxTextRunes)
			}
		},
	} {
		l := newFirstList()
		l.Catalogue = newCatalogue(2)
		corrupt(&l.Catalogue)
		if _, err := l.Payload(); refusalCode(err) != trust.Malformed {
			t.Errorf("%s: Payload() = %v, want malformed", name, err)
		}
	}
}

// Every national list repeats the catalogue, so even the largest one must leave room for the rest.
func TestCatalogueLeavesRoom(t *testing.T) {
	l := newFirstList()
	baseSize := len(signWithQuorum(t, l).Raw)
	for _, n := range []int{1000, 3000} {
		l.Catalogue = newCatalogue(n)
		d := signWithQuorum(t, l)
		t.Logf("%d types add %d bytes", n, len(d.Raw)-baseSize)
		last := l.Catalogue[n-1]
		want := last.NameZH + " (" + last.Code + ")"
		if got := d.TypeCatalogue().Label(last.Code); got != want {
			t.Errorf("%d types: label of the last type = %q, want %q", n, got, want)
		}

		if len(d.Raw) > national.MaxBytes/3 {
			t.Errorf("%d types: the list has %d bytes, want at most %d", n, len(d.Raw), national.MaxBytes/3)
		}
	}
}

// Signers see a shortened list of new types, and are warned if a type changes its sensitivity, is
// renamed or is removed.
func TestPreviewOfTheCatalogue(t *testing.T) {
	listWith := func(c national.Catalogue) *national.Document {
		return &national.Document{List: national.List{Catalogue: c}}
	}

	text := func(lines []phrase.Text) string { return strings.Join(trusttest.English(lines), "\n") }
	large := listWith(newCatalogue(1000))
	large.Catalogue[999].Sensitive = true
	if got := national.Diff(nil, &large.List); len(got) != 21 || !strings.Contains(text(got), "980 more") {
		t.Errorf("Diff of an import = %s, want 20 types and a count", text(got))
	}

	got := national.DangerousChanges(nil, large)
	if len(got) != 1 || !strings.Contains(text(got), large.Catalogue[999].NameZH) {
		t.Errorf("DangerousChanges of an import = %s, want the sensitive type", text(got))
	}

	changed := listWith(slices.Clone(large.Catalogue[1:]))
	changed.Catalogue[997].NameZH = "居民身份证"
	changed.Catalogue[998].Sensitive = false
	if got := national.Diff(&large.List, &changed.List); len(got) != 3 {
		t.Errorf("Diff = %s, want three changes", text(got))
	}

	for _, want := range []string{"stop being sensitive", "→ 居民身份证", "are removed from the catalogue"} {
		if got := text(national.DangerousChanges(large, changed)); !strings.Contains(got, want) {
			t.Errorf("DangerousChanges = %s, want %q", got, want)
		}
	}

	if got := national.DangerousChanges(large, large); got != nil {
		t.Errorf("DangerousChanges without a change = %s", text(got))
	}
}

// Resolve turns a type's code or name into its code. For an ambiguous or unknown name, want is a
// part of the error.
func TestResolve(t *testing.T) {
	c := national.Catalogue{
		{Code: "A", NameZH: "中华人民共和国机动车驾驶证", NameEN: "Driving licence"},
		{Code: "B", NameZH: "船员证"},
		{Code: "C", NameZH: "船员证"},
	}
	for text, want := range map[string]string{
		"A":               "A",
		"unlisted":        "unlisted",
		"机动车驾驶证":          "A",
		"driving Licence": "A",
		"船员证":             "船员证 (B), 船员证 (C)",
		"驾驶证":             "did you mean 中华人民共和国机动车驾驶证 (A)?",
		"护照":              "specify its code",
		"":                "specify its code",
	} {
		code, err := c.Resolve(text)
		if code != want && (err == nil || len(want) == 1 || !strings.Contains(err.Error(), want)) {
			t.Errorf("Resolve(%q) = %q, %v, want %q", text, code, err, want)
		}
	}
}
