package photo

import (
	"testing"

	"rsc.io/qr"
	"rsc.io/qr/coding"
)

func TestUndeclaredCharacterSetIsNotConverted(t *testing.T) {
	for _, want := range []string{"name:张伟", "name:\xd5\xc5\xce\xb0\xfe\x59"} {
		c, err := qr.Encode(want, qr.M)
		if err != nil {
			t.Fatal(err)
		}

		if got := decodeModules(c.Size, c.Black); got != want {
			t.Errorf("decodeModules = %+q, want %+q", got, want)
		}
	}
}

// An eci is the segment that declares a character set.
type eci uint

func (eci) Check() error            { return nil }
func (eci) Bits(coding.Version) int { return 20 }

// Encode uses the form of two bytes.
func (n eci) Encode(b *coding.Bits, _ coding.Version) { b.Write(7<<16|2<<14|uint(n), 20) }

// An ECI segment declares by number the character set of the segments after it. Known sets are
// converted to UTF-8, in a mirrored code too.
func TestDeclaredCharacterSets(t *testing.T) {
	const (
		gbSegment = coding.String("name:\xd5\xc5\xfe\x59\xaa\xa1")
		gbDecoded = "name:张\u9fb4\ue000"
	)
	plan, err := coding.NewPlan(2, coding.M, 0)
	if err != nil {
		t.Fatal(err)
	}

	for name, row := range map[string]struct {
		segments []coding.Encoding
		want     string
	}{
		"GB 2312":           {[]coding.Encoding{eci(29), gbSegment}, gbDecoded},
		"GBK":               {[]coding.Encoding{eci(31), gbSegment}, gbDecoded},
		"GB 18030":          {[]coding.Encoding{eci(32), gbSegment}, gbDecoded},
		"a credential":      {[]coding.Encoding{eci(32), coding.Alpha("HT1:A B"), coding.Num("123")}, "HT1:A B123"},
		"a split character": {[]coding.Encoding{eci(32), coding.String("\x95\x32\x82"), coding.Num("6")}, "\U00020000"},
		"two sets":          {[]coding.Encoding{eci(3), coding.String("\xe9"), eci(26), coding.String("张")}, "é张"},
		"UTF-16LE":          {[]coding.Encoding{eci(33), coding.String("a\x00\x20\x5f")}, "a张"},
		"UTF-32BE":          {[]coding.Encoding{eci(34), coding.String("\x00\x00\x5f\x20")}, "张"},
		"binary":            {[]coding.Encoding{eci(899), gbSegment}, string(gbSegment)},
		"an unknown set":    {[]coding.Encoding{eci(5000), coding.String("abc")}, "abc"},
	} {
		c, err := plan.Encode(row.segments...)
		if err != nil {
			t.Fatal(err)
		}

		mirrored := func(x, y int) bool { return c.Black(y, x) }
		got := decodeModules(c.Size, c.Black)
		other := decodeModules(c.Size, mirrored)
		if got != row.want || other != row.want {
			t.Errorf("%s: decodeModules = %+q, mirrored %+q, want %+q", name, got, other, row.want)
		}
	}
}
