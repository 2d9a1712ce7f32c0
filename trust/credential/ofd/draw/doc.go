// Package draw turns the pages of a sealed OFD file (GB/T 33190-2016) into display lists, and those into SVG.
//
// It draws only the files that the issuer's signature covers, and only the seals of signatures that passed. A display list has numbers,
// characters and images whose type was read from their bytes; no other string of the file reaches it. Embedded fonts become outlines,
// so no viewer loads them. Page.Omitted says what the file has and the list lacks.
//
// A page shows everything about the holder. The caller decides who may see it. docs/explain/ofd-pages.md has the rules.
package draw
