package national

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/characters"
	"github.com/hutong-project/hutong/trust/phrase"
)

// Limits of the catalogue. The country has about 1,000 types.
const (
	// entries
	MaxCatalogue = 2048
	// of all its texts, so that it never takes the room that an emergency needs in the list
	MaxCatalogueBytes = 384 << 10
	// of a Chinese name, which must fit into the QR code of a receipt
	MaxTypeNameRunes = 64
)

// Nationwide lists the ten kinds of credential that 国办发〔2022〕3号 wants recognized everywhere.
// Several types can be of one kind.
var Nationwide = [...]string{
	"出生医学证明", "户口簿", "身份证", "社会保障卡", "学历学位证", "职业资格证", "驾驶证", "结（离）婚证",
	"不动产权证书", "不动产登记证明",
}

// A CredentialType is an entry of the catalogue.
type CredentialType struct {
	Code      string `json:"code"`                // see ValidType; under GB/T 36902 it has 21 characters
	NameZH    string `json:"nameZh"`              // 证照类型名称
	NameEN    string `json:"nameEn,omitzero"`     // absent: English readers get NameZH
	DefinedBy string `json:"definedBy"`           // 证照定义机构, by name
	Sensitive bool   `json:"sensitive,omitzero"`  // see registry.View.Closed
	Kind      string `json:"nationwide,omitzero"` // one of Nationwide
}

// NationwideKind returns the element of Nationwide that t is marked with or named as, or "".
func (t CredentialType) NationwideKind() string {
	if t.Kind == "" && slices.Contains(Nationwide[:], t.NameZH) {
		return t.NameZH
	}

	return t.Kind
}

// Check returns a Malformed refusal unless t may be in a catalogue. Its names are display text
// without < and >.
func (t CredentialType) Check() error {
	at := fmt.Sprintf("catalogue[%.40q]", t.Code)
	switch {
	case !ValidType(t.Code) || strings.ContainsAny(t.Code, "<>"):
		return trust.BadField(at+".code", "is not a credential type")
	case t.NameZH == "":
		return trust.BadField(at+".nameZh", "is empty")
	case strings.ContainsAny(t.NameZH+t.NameEN+t.DefinedBy, "<>"):
		return trust.BadField(at, "a name contains < or >")
	case t.Kind != "" && !slices.Contains(Nationwide[:], t.Kind):
		return trust.BadField(at+".nationwide", "%.20q, want one of %s", t.Kind, strings.Join(Nationwide[:], " "))
	}

	if err := checkText(at+".nameZh", t.NameZH, MaxTypeNameRunes); err != nil {
		return err
	}

	if err := checkText(at+".nameEn", t.NameEN, MaxTextRunes); err != nil {
		return err
	}

	return CheckText(at+".definedBy", t.DefinedBy)
}

// A Catalogue names credential types, in ascending order of code. It grants nothing, and no result
// of a verdict depends on it.
type Catalogue []CredentialType

// Find returns the entry of a code, or the zero entry. It allocates nothing.
func (c Catalogue) Find(code string) (CredentialType, bool) {
	at, found := slices.BinarySearchFunc(c, code, func(t CredentialType, code string) int {
		return strings.Compare(t.Code, code)
	})
	if !found {
		return CredentialType{}, false
	}

	return c[at], true
}

// Resolve returns the code that a person means by text. A text that can be a code is one, even if
// the catalogue lacks it. Any other must be the Chinese or English name of exactly one entry;
// spaces, case and a leading 中华人民共和国 do not matter. The error names the candidates.
func (c Catalogue) Resolve(text string) (string, error) {
	if ValidType(text) {
		return text, nil
	}

	var same, similar []string
	code := ""
	key := nameKey(text)
	for _, t := range c {
		zh := nameKey(t.NameZH)
		en := nameKey(t.NameEN)
		switch {
		case key == "":
		case zh == key || en == key:
			code = t.Code
			same = append(same, c.Label(t.Code))
		case strings.Contains(zh, key) || strings.Contains(en, key):
			similar = append(similar, c.Label(t.Code))
		}
	}

	const shown = 5
	switch {
	case len(same) == 1:
		return code, nil
	case len(same) > 1:
		return "", fmt.Errorf("several credential types are named %.80q; give the code of one: %s",
			text, strings.Join(same[:min(len(same), shown)], ", "))
	case len(similar) > 0:
		return "", fmt.Errorf("no credential type is named %.80q; did you mean %s?",
			text, strings.Join(similar[:min(len(similar), shown)], ", "))
	}

	return "", fmt.Errorf(
		"no credential type is named %.80q; give its code, or a name that `hutong national types` lists",
		text,
	)
}

// Label returns the Chinese name and the code, such as "机动车驾驶证 (code)", for a person who may
// have to type the code. It returns only the code if the catalogue lacks it.
func (c Catalogue) Label(code string) string {
	if t, found := c.Find(code); found {
		return t.NameZH + " (" + code + ")"
	}

	return code
}

func (c Catalogue) check() error {
	if len(c) > MaxCatalogue {
		return trust.BadField("catalogue", "%d entries, want at most %d", len(c), MaxCatalogue)
	}

	size := 0
	for i, t := range c {
		if err := t.Check(); err != nil {
			return err
		}

		if i > 0 && c[i-1].Code >= t.Code {
			return trust.BadField("catalogue", "%s follows %s, want unique ascending codes", t.Code, c[i-1].Code)
		}

		size += len(t.Code) + len(t.NameZH) + len(t.NameEN) + len(t.DefinedBy)
	}

	if size > MaxCatalogueBytes {
		return trust.BadField("catalogue", "%d bytes of text, want at most %d", size, MaxCatalogueBytes)
	}

	return nil
}

// Types returns the catalogue. d may be nil.
func (d *Document) Types() Catalogue {
	if d == nil {
		return nil
	}

	return d.Catalogue
}

// NameCollision returns the catalogue's type with this name if the type code has another name or
// none. A licence that calls itself so would pass for that type. Spaces, the case of ASCII letters
// and a leading 中华人民共和国 do not matter. d may be nil.
func (d *Document) NameCollision(code, name string) (other CredentialType, poses bool) {
	own, _ := d.Types().Find(code)
	if len(d.Types()) == 0 || name == "" || name == own.NameZH {
		return other, false
	}

	key := nameKey(name)
	at, named := d.typeNames[key]
	if !named || key == nameKey(own.NameZH) || key == nameKey(own.NameEN) {
		return other, false
	}

	return d.Catalogue[at], true
}

// indexNames returns the position of an entry for the key of each name.
func (c Catalogue) indexNames() map[string]int {
	positions := make(map[string]int, 2*len(c))
	for at, t := range c {
		positions[nameKey(t.NameZH)] = at
		positions[nameKey(t.NameEN)] = at
	}

	delete(positions, "")
	return positions
}

func nameKey(name string) string {
	return strings.TrimPrefix(strings.Map(func(r rune) rune {
		switch {
		case r == ' ' || r == '\u3000' || !characters.IsPrintable(r):
			return -1
		case r >= 'A' && r <= 'Z':
			return r + 'a' - 'A'
		}

		return r
	}, name), "中华人民共和国")
}

// maxNewTypes is the number of new types that a preview lists one by one.
const maxNewTypes = 20

// catalogue reports every changed and removed type, because each alters what clerks read. Of many
// new ones it lists only the first.
func (c *changes) catalogue(old, new Catalogue) {
	added := 0
	for _, t := range new {
		switch was, listed := old.Find(t.Code); {
		case !listed:
			added++
			if added <= maxNewTypes {
				c.add(phrase.New("+ credential type %s %s", t.Code, t.describe()))
			}
		case was != t:
			c.add(phrase.New("credential type %s: %s → %s", t.Code, was.describe(), t.describe()))
		}
	}

	if added > maxNewTypes {
		c.add(phrase.New("+ %d more credential types; the catalogue then has %d", added-maxNewTypes, len(new)))
	}

	for _, was := range old {
		if _, kept := new.Find(was.Code); !kept {
			c.add(phrase.New("− credential type %s %s", was.Code, was.describe()))
		}
	}
}

func (t CredentialType) describe() phrase.Text {
	parts := []phrase.Text{phrase.New("%s", t.NameZH).WithNote(t.NameEN), phrase.New("defined by %s", t.DefinedBy)}
	if t.Kind != "" {
		parts = append(parts, phrase.New("counts as %s", t.Kind))
	}

	if t.Sensitive {
		parts = append(parts, phrase.New("sensitive"))
	}

	return phrase.Join(parts...)
}

// catalogueDangers describes the changes that clerks in all provinces notice: a type closes,
// reopens, or gets another name or none.
func catalogueDangers(old, new Catalogue) (lines []phrase.Text) {
	var closed, unmarked, renamed, removed []string
	for _, t := range new {
		if was, _ := old.Find(t.Code); t.Sensitive && !was.Sensitive {
			closed = append(closed, t.NameZH)
		}
	}

	for _, was := range old {
		t, kept := new.Find(was.Code)
		if was.Sensitive && !t.Sensitive {
			unmarked = append(unmarked, was.NameZH)
		}

		if !kept {
			removed = append(removed, was.NameZH)
		} else if t.NameZH != was.NameZH {
			renamed = append(renamed, was.NameZH+" → "+t.NameZH)
		}
	}

	if len(closed) > 0 {
		lines = append(
			lines,
			phrase.New(
				"DANGEROUS: these types become sensitive. Offices without the holder's consent or a right that names the type get no answer, unless its province opens it: %s",
				some(closed),
			),
		)
	}

	if len(unmarked) > 0 {
		lines = append(
			lines,
			phrase.New("DANGEROUS: these types stop being sensitive, so each province's own settings apply again: %s",
				some(unmarked)),
		)
	}

	if len(renamed) > 0 {
		lines = append(
			lines,
			phrase.New("DANGEROUS: every verdict will call these types by another name: %s", some(renamed)),
		)
	}

	if len(removed) > 0 {
		lines = append(
			lines,
			phrase.New(
				"DANGEROUS: these types leave the catalogue. Their credentials stay valid, but verdicts may show only a code: %s",
				some(removed),
			),
		)
	}

	return lines
}

// some joins the first names, and counts the others.
func some(names []string) phrase.Text {
	if len(names) <= maxNewTypes {
		return phrase.New("%s", strings.Join(names, "、"))
	}

	return phrase.New("%s and %d more", strings.Join(names[:maxNewTypes], "、"), len(names)-maxNewTypes)
}
