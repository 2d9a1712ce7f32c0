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
	MaxCounterFields  = 6
	maxFieldNameBytes = 96
)

// CounterFields names the fields that a verdict on a credential type includes without being asked,
// such as 准驾车型.
type CounterFields struct {
	Type   string   `json:"type"`
	Fields []string `json:"fields"` // in the order in which a counter shows them
}

// CounterFieldsOf returns the names of a type's counter fields, or nil. The caller must not modify
// them.
func (l *List) CounterFieldsOf(credentialType string) []string {
	i, found := slices.BinarySearchFunc(l.Counter, credentialType, func(c CounterFields, t string) int {
		return strings.Compare(c.Type, t)
	})
	if !found {
		return nil
	}

	return l.Counter[i].Fields
}

// Check returns a refusal unless c has a type and 1 to MaxCounterFields different names. The identifier
// cannot be among them: it would make all verdicts on a credential linkable to its status log.
func (c CounterFields) Check() error {
	path := fmt.Sprintf("counter[%.40q]", c.Type)
	if !national.IsValidType(c.Type) || len(c.Fields) == 0 {
		return trust.BadField(path, "must have a credential type and at least one field")
	}

	lowerNames := make([]string, len(c.Fields))
	for i, name := range c.Fields {
		if fields.Lookup(name) == fields.Identifier {
			return trust.BadField(path, "%s is the identifier, which is shown only on request", name)
		}

		lowerNames[i] = lowerASCII(name)
	}

	return checkSet(path, lowerNames, MaxCounterFields, func(name string) bool {
		_, hasUnprintable := characters.FindUnprintable(name)
		return name != "" && len(name) <= maxFieldNameBytes && !characters.HasSurroundingSpace(name) && !hasUnprintable
	})
}

// FieldMatchesClaim reports whether field, one of the counter fields, names a claim. It ignores the
// case of ASCII letters, as Check does.
func FieldMatchesClaim(field, claim string) bool {
	return len(field) == len(claim) && lowerASCII(field) == lowerASCII(claim)
}

// lowerASCII converts ASCII letters to lower case. It uses no Unicode table: all nodes must accept
// the same lists, whatever their toolchain.
func lowerASCII(s string) string {
	return strings.Map(func(r rune) rune {
		if r >= 'A' && r <= 'Z' {
			return r + 'a' - 'A'
		}

		return r
	}, s)
}

func checkCounterFields(entries []CounterFields) error {
	if len(entries) > MaxCredentialTypes {
		return trust.BadField("counter", "has %d entries, must have at most %d", len(entries), MaxCredentialTypes)
	}

	for i, c := range entries {
		if i > 0 && entries[i-1].Type >= c.Type {
			return trust.BadField("counter", "types must be unique and in ascending order")
		}

		if err := c.Check(); err != nil {
			return err
		}
	}

	return nil
}
