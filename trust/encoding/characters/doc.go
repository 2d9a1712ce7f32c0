// Package characters defines which characters may occur in the display text of signed documents,
// and which forms a network address may have.
//
// If one node accepted a list that another rejects, their registries would differ. Go's Unicode
// tables and address parsers change between versions and settings, so the package uses neither, and
// its results depend only on the input. It does not check that a name is true or an address is
// reachable. docs/spec.md has the rules.
package characters
