package national

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/characters"
	"github.com/hutong-project/hutong/trust/phrase"
)

// Limits of the catalogue. The country has about 1,000 types. Limits.CatalogueEntries bounds their
// number.
const (
	// MaxCatalogueBytes limits the total size of the catalogue's texts, so that the list always has
	// room for an emergency change.
	MaxCatalogueBytes = 384 << 10
	// MaxTypeNameRunes limits the length of a Chinese name, which must fit into the QR code of a
	// receipt.
	MaxTypeNameRunes = 64
)

// NationwideKinds lists the ten kinds of credential that 国办发〔2022〕3号 requires to be recognised
// nationwide. Several types can be of the same kind.
var NationwideKinds = [...]string{
	"出生医学证明", "户口簿", "身份证", "社会保障卡", "学历学位证", "职业资格证", "驾驶证", "结（离）婚证",
	"不动产权证书", "不动产登记证明",
}

// A CredentialType is an entry of the catalogue.
type CredentialType struct {
	Code      string `json:"code"`                // see IsValidType; under GB/T 36902 it has 21 characters
	NameZH    string `json:"nameZh"`              // 证照类型名称
	NameEN    string `json:"nameEn,omitzero"`     // absent: English readers get NameZH
	DefinedBy string `json:"definedBy"`           // 证照定义机构, by name
	Sensitive bool   `json:"sensitive,omitzero"`  // see registry.View.IsTypeClosed
	Kind      string `json:"nationwide,omitzero"` // one of NationwideKinds
}

// NationwideKind returns the element of NationwideKinds that t is marked with or named as, or "".
func (t CredentialType) NationwideKind() string {
	if t.Kind == "" && slices.Contains(NationwideKinds[:], t.NameZH) {
		return t.NameZH
	}

	return t.Kind
}

// Check returns a Malformed refusal unless t may be in a catalogue. Its names are display text
// without < and >.
func (t CredentialType) Check() error {
	path := fmt.Sprintf("catalogue[%.40q]", t.Code)
	switch {
	case !IsValidType(t.Code) || strings.ContainsAny(t.Code, "<>"):
		return trust.BadField(path+".code", "is not a valid credential type")
	case t.NameZH == "":
		return trust.BadField(path+".nameZh", "is empty")
	case strings.ContainsAny(t.NameZH+t.NameEN+t.DefinedBy, "<>"):
		return trust.BadField(path, "names must not contain < or >")
	case t.Kind != "" && !slices.Contains(NationwideKinds[:], t.Kind):
		return trust.BadField(path+".nationwide", "unknown value %.20q, expected one of %s",
			t.Kind, strings.Join(NationwideKinds[:], " "))
	}

	if err := checkText(path+".nameZh", t.NameZH, MaxTypeNameRunes); err != nil {
		return err
	}

	if err := checkText(path+".nameEn", t.NameEN, MaxTextRunes); err != nil {
		return err
	}

	return CheckText(path+".definedBy", t.DefinedBy)
}

// A Catalogue names credential types, in ascending order of code. It grants nothing, and no result
// of a verdict depends on it.
type Catalogue []CredentialType

// Find returns the entry of a code, or the zero entry. It allocates nothing.
func (c Catalogue) Find(code string) (CredentialType, bool) {
	i, found := slices.BinarySearchFunc(c, code, func(t CredentialType, code string) int {
		return strings.Compare(t.Code, code)
	})
	if !found {
		return CredentialType{}, false
	}

	return c[i], true
}

// Resolve converts user input to a type code. If text has the form of a code, it is returned as is,
// even if it is not in the catalogue. Otherwise it must be the Chinese or English name of exactly
// one entry, ignoring spaces, case and a leading 中华人民共和国. The error lists the candidates.
func (c Catalogue) Resolve(text string) (string, error) {
	if IsValidType(text) {
		return text, nil
	}

	var exactMatches, partialMatches []string
	matchedCode := ""
	wantedName := normaliseName(text)
	for _, t := range c {
		nameZH := normaliseName(t.NameZH)
		nameEN := normaliseName(t.NameEN)
		switch {
		case wantedName == "":
		case nameZH == wantedName || nameEN == wantedName:
			matchedCode = t.Code
			exactMatches = append(exactMatches, c.Label(t.Code))
		case strings.Contains(nameZH, wantedName) || strings.Contains(nameEN, wantedName):
			partialMatches = append(partialMatches, c.Label(t.Code))
		}
	}

	const maxSuggestions = 5
	switch {
	case len(exactMatches) == 1:
		return matchedCode, nil
	case len(exactMatches) > 1:
		return "", fmt.Errorf("several credential types are named %.80q; specify the code of one: %s",
			text, strings.Join(exactMatches[:min(len(exactMatches), maxSuggestions)], ", "))
	case len(partialMatches) > 0:
		return "", fmt.Errorf("no credential type is named %.80q; did you mean %s?",
			text, strings.Join(partialMatches[:min(len(partialMatches), maxSuggestions)], ", "))
	}

	return "", fmt.Errorf("no credential type is named %.80q; specify its code, or a name that `hutong national types` lists",
		text)
}

// Label returns the Chinese name and the code, such as "机动车驾驶证 (code)", for a person who may have
// to type the code. It returns only the code if the type is not in the catalogue.
func (c Catalogue) Label(code string) string {
	if t, found := c.Find(code); found {
		return t.NameZH + " (" + code + ")"
	}

	return code
}

func (c Catalogue) validate(maxEntries int) error {
	if len(c) > maxEntries {
		return trust.BadField("catalogue", "has %d entries, must have at most %d", len(c), maxEntries)
	}

	textBytes := 0
	for i, t := range c {
		if err := t.Check(); err != nil {
			return err
		}

		if i > 0 && c[i-1].Code >= t.Code {
			return trust.BadField("catalogue", "%s follows %s, but codes must be unique and in ascending order",
				t.Code, c[i-1].Code)
		}

		textBytes += len(t.Code) + len(t.NameZH) + len(t.NameEN) + len(t.DefinedBy)
	}

	if textBytes > MaxCatalogueBytes {
		return trust.BadField("catalogue", "text size is %d bytes, must be at most %d", textBytes, MaxCatalogueBytes)
	}

	return nil
}

// TypeCatalogue returns the catalogue. d may be nil.
func (d *Document) TypeCatalogue() Catalogue {
	if d == nil {
		return nil
	}

	return d.Catalogue
}

// NameCollision reports whether name belongs to a catalogue type other than code, and returns that
// type. A licence that uses the name could be mistaken for that type. Spaces, the case of ASCII
// letters and a leading 中华人民共和国 are ignored. d may be nil.
func (d *Document) NameCollision(code, name string) (otherType CredentialType, collides bool) {
	declaredType, _ := d.TypeCatalogue().Find(code)
	if len(d.TypeCatalogue()) == 0 || name == "" || name == declaredType.NameZH {
		return otherType, false
	}

	normalisedName := normaliseName(name)
	i, ok := d.typeIndexByName[normalisedName]
	if !ok || normalisedName == normaliseName(declaredType.NameZH) ||
		normalisedName == normaliseName(declaredType.NameEN) {
		return otherType, false
	}

	return d.Catalogue[i], true
}

// indexNames maps each normalised name (see normaliseName) to the position of an entry with that
// name.
func (c Catalogue) indexNames() map[string]int {
	positions := make(map[string]int, 2*len(c))
	for i, t := range c {
		positions[normaliseName(t.NameZH)] = i
		positions[normaliseName(t.NameEN)] = i
	}

	delete(positions, "")
	return positions
}

func normaliseName(name string) string {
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

// maxListedTypes is the number of new types that a preview lists one by one.
const maxListedTypes = 20

// diffCatalogue reports every changed and removed type, because each alters what clerks read. It
// lists only the first maxListedTypes new types.
func (b *diffBuilder) diffCatalogue(old, new Catalogue) {
	addedCount := 0
	for _, t := range new {
		switch oldType, isListed := old.Find(t.Code); {
		case !isListed:
			addedCount++
			if addedCount <= maxListedTypes {
				b.add(phrase.New("+ credential type %s %s", t.Code, t.describe()))
			}
		case oldType != t:
			b.add(phrase.New("credential type %s: %s → %s", t.Code, oldType.describe(), t.describe()))
		}
	}

	if addedCount > maxListedTypes {
		b.add(phrase.New("+ %d more credential types; the catalogue will have %d", addedCount-maxListedTypes, len(new)))
	}

	for _, oldType := range old {
		if _, ok := new.Find(oldType.Code); !ok {
			b.add(phrase.New("− credential type %s %s", oldType.Code, oldType.describe()))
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

// dangerousCatalogueChanges describes the changes that clerks in all provinces notice: a type
// closes, reopens, is renamed or loses its name.
func dangerousCatalogueChanges(old, new Catalogue) (lines []phrase.Text) {
	var nowSensitive, noLongerSensitive, renamedTypes, removedTypes []string
	for _, t := range new {
		if oldType, _ := old.Find(t.Code); t.Sensitive && !oldType.Sensitive {
			nowSensitive = append(nowSensitive, t.NameZH)
		}
	}

	for _, oldType := range old {
		newType, isKept := new.Find(oldType.Code)
		if oldType.Sensitive && !newType.Sensitive {
			noLongerSensitive = append(noLongerSensitive, oldType.NameZH)
		}

		if !isKept {
			removedTypes = append(removedTypes, oldType.NameZH)
		} else if newType.NameZH != oldType.NameZH {
			renamedTypes = append(renamedTypes, oldType.NameZH+" → "+newType.NameZH)
		}
	}

	if len(nowSensitive) > 0 {
		lines = append(
			lines,
			phrase.New("DANGEROUS: these types become sensitive. Offices without the holder's consent or a right that names the type get no answer, unless the home province opens the type: %s",
				summariseNames(nowSensitive)),
		)
	}

	if len(noLongerSensitive) > 0 {
		lines = append(
			lines,
			phrase.New("DANGEROUS: these types stop being sensitive, so each province's own settings apply again: %s",
				summariseNames(noLongerSensitive)),
		)
	}

	if len(renamedTypes) > 0 {
		lines = append(
			lines,
			phrase.New("DANGEROUS: these types are renamed in every verdict: %s", summariseNames(renamedTypes)),
		)
	}

	if len(removedTypes) > 0 {
		lines = append(
			lines,
			phrase.New("DANGEROUS: these types are removed from the catalogue. Their credentials stay valid, but verdicts may show only a code: %s",
				summariseNames(removedTypes)),
		)
	}

	return lines
}

// summariseNames joins the first maxListedTypes names and states how many more there are.
func summariseNames(names []string) phrase.Text {
	if len(names) <= maxListedTypes {
		return phrase.New("%s", strings.Join(names, "、"))
	}

	return phrase.New("%s and %d more", strings.Join(names[:maxListedTypes], "、"), len(names)-maxListedTypes)
}
