// Package characters defines the allowed characters of display text and the allowed forms of addresses (docs/formats/characters.md).
//
// All nodes must decide alike, so results depend only on the input. The package avoids Go's Unicode tables and address parsers, which
// change between versions and settings. It does not check that a name is true or an address is reachable.
package characters
