// Package draw renders the pages of a sealed OFD file (GB/T 33190-2016), so that a clerk sees
// exactly what was verified. It turns a page into a display list, a flat sequence of paths, glyphs
// and images, and the display list into SVG.
//
// It draws only the files that the issuer's signature covers, and only the seals of signatures that
// passed. The file is hostile input and the SVG goes to a browser. A display list therefore has
// only numbers, characters and images whose type was read from their bytes; no other string of the
// file reaches it. Embedded fonts become outlines, so no viewer loads them. Page.Omissions lists
// what is in the file but missing from the display list.
//
// A page shows everything about the holder. The caller decides who may see it.
package draw
