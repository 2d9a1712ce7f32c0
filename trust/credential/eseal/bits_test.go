package eseal

import (
	"bytes"
	"slices"
	"testing"
)

// Each BIT STRING decodes unambiguously and reports its defect. Partial bytes are rejected.
func TestReadBits(t *testing.T) {
	long := []byte{1, 2, 3, 4, 5, 6, 7, 8, 9}
	for _, c := range []struct {
		content     []byte // number of unused bits, value
		want        []byte // nil if rejected
		wantDefects []Defect
	}{
		{content: []byte{0, 0x12, 0x80}, want: []byte{0x12, 0x80}},
		{content: []byte{0}, want: []byte{}},
		{content: []byte{7, 0x12, 0x80}, want: []byte{0x12, 0x80}, wantDefects: []Defect{BitsTrimmed}},
		{content: append([]byte{9}, long...), want: long, wantDefects: []Defect{BitsCounted}},
		{want: nil},
		{content: []byte{1}, want: nil},
		{content: []byte{7, 0x12, 0xc0}, want: nil},
		{content: []byte{2, 0x12, 0x35}, want: nil},
		{content: append([]byte{8}, long...), want: nil},
		{content: append([]byte{10}, long...), want: nil},
		{content: []byte{8, 0x12, 0}, want: nil},
	} {
		r := reader{rest: append([]byte{3, byte(len(c.content))}, c.content...), parseState: new(parseState)}
		got := r.readBitString("value")
		defects := r.defects
		err := r.err
		if (err == nil) != (c.want != nil) {
			t.Errorf("readBitString(%x): error = %v, want success: %v", c.content, err, c.want != nil)
		}

		if !bytes.Equal(got, c.want) {
			t.Errorf("readBitString(%x): value = %x, want %x", c.content, got, c.want)
		}

		if !slices.Equal(defects, c.wantDefects) {
			t.Errorf("readBitString(%x): defects = %v, want %v", c.content, defects, c.wantDefects)
		}
	}
}

// restoreTrailingZeros pads a value to its expected size if at most four bytes are missing.
// declaredSize returns the total size that the header of a DER SEQUENCE declares, or 0.
func TestRestoreTrailingZerosAndDeclaredSize(t *testing.T) {
	for _, c := range []struct{ have, size, want int }{
		{have: 32, size: 32, want: 32},
		{have: 31, size: 32, want: 32},
		{have: 28, size: 32, want: 32},
		{have: 27, size: 32, want: 27},
		{have: 33, size: 32, want: 33},
		{have: 3, size: 0, want: 3},
	} {
		value := bytes.Repeat([]byte{1}, c.have)
		var f parseState
		got := f.restoreTrailingZeros(value, c.size)
		defects := f.defects
		want := append(bytes.Clone(value), make([]byte, c.want-c.have)...)
		if !bytes.Equal(got, want) || (len(defects) > 0) != (c.want > c.have) {
			t.Errorf("restore of %d bytes to %d = %x, %v, want %x", c.have, c.size, got, defects, want)
		}
	}

	for _, c := range []struct {
		der  []byte
		want int
	}{
		{nil, 0},
		{[]byte{0x30}, 0},
		{[]byte{4, 2, 1}, 0},
		{[]byte{0x30, 2, 1}, 4},
		{[]byte{0x30, 0x80}, 2},
		{[]byte{0x30, 0x82, 1}, 0},
		{[]byte{0x30, 0x82, 1, 2, 3}, 262},
		{[]byte{0x30, 0x84, 1, 2, 3, 4}, 0},
		{[]byte{0x30, 0xff, 1, 2, 3, 4}, 0},
	} {
		if got := declaredSize(c.der); got != c.want {
			t.Errorf("declaredSize(%x) = %d, want %d", c.der, got, c.want)
		}
	}
}
