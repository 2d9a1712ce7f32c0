package list

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/fields"
	"github.com/hutong-project/hutong/trust/encoding/characters"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// Limits of the counter fields of one type.
const (
	MaxCounterFields = 6
	maxFieldName     = 96 // bytes
)

// CounterFields names the fields that a verdict on a credential type carries without a request,
// such as 准驾车型.
type CounterFields struct {
	Type   string   `json:"type"`
	Fields []string `json:"fields"` // in the order in which a counter shows them
}

// CounterFieldsOf returns the names of a type's counter fields, or nil. The caller must not modify
// them.
func (l *List) CounterFieldsOf(credentialType string) []string {
	at, found := slices.BinarySearchFunc(l.Counter, credentialType, func(c CounterFields, t string) int {
		return strings.Compare(c.Type, t)
	})
	if !found {
		return nil
	}

	return l.Counter[at].Fields
}

// Check returns a refusal unless c has a type and 1 to MaxCounterFields different names. The identifier
// cannot be among them: it would make all verdicts on a credential linkable to its status log.
func (c CounterFields) Check() error {
	at := fmt.Sprintf("counter[%.40q]", c.Type)
	if !national.ValidType(c.Type) || len(c.Fields) == 0 {
		return trust.BadField(at, "want a credential type and at least one field")
	}

	folded := make([]string, len(c.Fields))
	for i, name := range c.Fields {
		if fields.Lookup(name) == fields.Identifier {
			return trust.BadField(at, "%s is the identifier, which is shown only on request", name)
		}

		folded[i] = lowerASCII(name)
	}

	return checkSet(at, folded, MaxCounterFields, func(name string) bool {
		_, unprintable := characters.FindUnprintable(name)
		return name != "" && len(name) <= maxFieldName && !characters.HasSurroundingSpace(name) && !unprintable
	})
}

// NamesClaim reports whether field, one of the counter fields, names a claim. It ignores the case
// of ASCII letters, as Check does.
func NamesClaim(field, claim string) bool {
	return len(field) == len(claim) && lowerASCII(field) == lowerASCII(claim)
}

// lowerASCII uses no Unicode table: all nodes must accept the same lists, whatever their toolchain.
func lowerASCII(s string) string {
	return strings.Map(func(r rune) rune {
		if r >= 'A' && r <= 'Z' {
			return r + 'a' - 'A'
		}

		return r
	}, s)
}

func checkCounter(all []CounterFields) error {
	if len(all) > MaxCredentialTypes {
		return trust.BadField("counter", "%d entries, want at most %d", len(all), MaxCredentialTypes)
	}

	for i, c := range all {
		if i > 0 && all[i-1].Type >= c.Type {
			return trust.BadField("counter", "want unique ascending types")
		}

		if err := c.Check(); err != nil {
			return err
		}
	}

	return nil
}
