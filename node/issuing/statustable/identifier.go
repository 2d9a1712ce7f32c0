package statustable

import (
	"github.com/hutong-project/hutong/node/base/sheet"
	"github.com/hutong-project/hutong/trust/credential/identifier"
)

// ParseIdentifier parses a cell as a 证照标识, if necessary after sheet.Compact. name is the text that it has
// parsed. Any other cell is returned unchanged, because a real licence may carry exactly that text.
func ParseIdentifier(cell string) (_ identifier.Licence, name string, isParsed bool) {
	licence, _, err := identifier.ParseLicence(identifier.Canonical(cell))
	if err == nil {
		return licence, cell, true
	}

	name = sheet.Compact(cell)
	if compactLicence, _, err := identifier.ParseLicence(identifier.Canonical(name)); err == nil {
		return compactLicence, name, true
	}

	return licence, cell, false
}
