package fonts_test

import (
	"encoding/binary"
	"slices"
	"strings"
	"testing"

	"golang.org/x/image/font/gofont/gomono"

	"github.com/hutong-project/hutong/trust/credential/pdf/fonts"
)

// Without any font file, Latin characters have their usual widths, and other visible characters are
// reported as missing.
func TestLatin(t *testing.T) {
	subset := (*fonts.Set)(nil).NewSubset()
	for _, row := range []struct {
		r       rune
		advance float64
	}{{'0', .556}, {'\t', .278}, {'\u3000', 1}, {'\U000E0100', 0}, {'王', 1}, {'\uf800', 1}, {'\u202e', 1}, {'王', 1}} {
		if got := subset.AddGlyph(row.r); got.Advance != row.advance || got.Code == 0 {
			t.Errorf("AddGlyph(%U) = %v, want a code and an advance of %v", row.r, got, row.advance)
		}
	}

	if got, want := subset.MissingRunes(), []rune{'王', '\uf800', '\u202e'}; !slices.Equal(got, want) {
		t.Errorf("MissingRunes() = %U, want %U", got, want)
	}
}

// WidenGlyph adds one glyph for a wider cell, reuses it for a similar width, and never narrows a
// glyph.
func TestWidened(t *testing.T) {
	subset := (*fonts.Set)(nil).NewSubset()
	dot := subset.AddGlyph('.')
	wide := subset.WidenGlyph(dot, .5)
	if wide.Advance != .5 {
		t.Errorf("wide.Advance = %v, want %v", wide.Advance, .5)
	}

	if wide.Code == dot.Code {
		t.Errorf("the widened glyph has the code of the original, %v", dot.Code)
	}

	if got := subset.WidenGlyph(dot, .51); got != wide {
		t.Errorf("WidenGlyph(dot, .51) = %v, want %v", got, wide)
	}

	if got := subset.WidenGlyph(dot, .2); got != dot {
		t.Errorf("WidenGlyph(dot, .2) = %v, want %v", got, dot)
	}
}

// A given font takes precedence over the built-in one: in Go Mono, even "i" is 0.6 em wide.
func TestFirstFontWins(t *testing.T) {
	set, err := fonts.New(gomono.TTF)
	if err != nil {
		t.Fatal(err)
	}

	if got := set.NewSubset().AddGlyph('i').Advance; got != .6 {
		t.Errorf("AddGlyph(i).Advance = %v, want 0.6 of the given font", got)
	}

	if _, err := fonts.New(gomono.TTF, []byte("PK\x03\x04")); err == nil || !strings.Contains(err.Error(), "font 2") {
		t.Errorf("New(a font, a zip) = %v, want an error about font 2", err)
	}
}

// Debian's fonts-wqy-microhei 0.2.0-beta and fonts-arphic-uming 0.2.20080216.2 have tables at odd
// offsets.
func TestCollectionWithOddOffsets(t *testing.T) {
	const shift = 17

	// Put Go Mono, whose glyphs are 0.6 em wide, behind a collection header of 17 bytes, and
	// adjust the offsets of its tables.
	file := slices.Concat([]byte("ttcf\x00\x01\x00\x00\x00\x00\x00\x01\x00\x00\x00\x11\x00"), gomono.TTF)
	for i := range int(binary.BigEndian.Uint16(gomono.TTF[4:])) {
		offset := file[shift+12+16*i+8:]
		binary.BigEndian.PutUint32(offset, binary.BigEndian.Uint32(offset)+shift)
	}

	set, err := fonts.New(file)
	if err != nil || set.NewSubset().AddGlyph('i').Advance != .6 {
		t.Errorf("New(a collection with odd offsets) = %v, want its glyphs", err)
	}

	for _, size := range []int{15, 20, 40, len(file) / 2} {
		if _, err := fonts.New(file[:size]); err == nil {
			t.Errorf("New(its first %d bytes) = nil, want an error", size)
		}
	}
}
