package charset_test

import (
	"encoding/binary"
	"encoding/xml"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/hutong-project/hutong/trust/encoding/charset"
)

func TestDecode(t *testing.T) {
	for _, c := range []struct{ name, in, want string }{
		{"nothing", "", ""},
		{"ASCII", "Content.xml", "Content.xml"},
		{"UTF-8", "附件.xml", "附件.xml"},
		{"GB 2312", "\xb8\xbd\xbc\xfe.xml", "附件.xml"},
		{"GBK", "\xe9\x46", "镕"}, // not in GB 2312
		{"GB 18030, four bytes", "\x95\x32\x82\x36", "𠀀"},
	} {
		if got, ok := charset.Decode([]byte(c.in)); !ok || got != c.want {
			t.Errorf("Decode(%s) = %q, %v, want %q", c.name, got, ok, c.want)
		}
	}

	for _, in := range []string{"\xff", "a\x80\xff", "\xb8"} {
		if got, ok := charset.Decode([]byte(in)); ok {
			t.Errorf("Decode(%q) = %q, want it refused", in, got)
		}
	}
}

func TestGB18030DecodesEdgeCasesAndRejectsInvalidCodes(t *testing.T) {
	const (
		in   = "\xfe\x9f\xfe\x59\xaa\xa1\xa3\xa0\x84\x31\xa4\x37\xe3\x32\x9a\x35"
		want = "\u4dae\u9fb4\ue000\ue5e5\ufffd\U0010ffff"
	)
	if got, ok := charset.GB18030.Decode([]byte(in)); !ok || got != want {
		t.Errorf("Decode(% x) = %+q, %v, want %+q", in, got, ok, want)
	}

	for _, in := range []string{
		"\x80", "\x81\x7f", "\x81\xff", "\x81\x3a\x81\x30", "\x81\x30\x81", "\x84\x31\xa5\x30",
		"\x8f\x39\xfe\x39", "\xe3\x32\x9a\x36",
	} {
		if got, ok := charset.GB18030.Decode([]byte(in)); ok {
			t.Errorf("Decode(% x) = %+q, want it refused", in, got)
		}
	}
}

// Guess tells GB 18030 from UTF-8, even for Chinese names whose bytes are valid in both. A byte
// order mark forces UTF-8.
func TestGuess(t *testing.T) {
	for in, want := range map[string]string{
		"1,\xca\xa7\xd0\xa7": "1,失效",
		"\xd6\xa3\xce\xb0":   "郑伟",
		"\xd2\xb6\xc6\xbd":   "叶平",
		"\xd5\xc5\x80":       "张€",
		"失效":                 "失效",
		"José·1":             "José·1",
		"Иван":               "Иван",
		"да 是":               "да 是",
		"\ufeffда":           "\ufeffда",
		"\ufeff\xd5\xc5":     "",
	} {
		if got, _ := charset.Guess([]byte(in)).Decode([]byte(in)); got != want {
			t.Errorf("Guess(%+q) reads %q, want %q", in, got, want)
		}
	}
}

func TestDecodeUTF16(t *testing.T) {
	for in, want := range map[string]string{
		"\x9f\x99\xd8\x40\xdc\x00": "龙𠀀",
		"\x9f\x99\x00":             "",
		"\xd8\x40":                 "",
		"\xd8\x40\x9f\x99":         "",
		"\xdc\x00\xdc\x00":         "",
	} {
		if got, ok := charset.DecodeUTF16([]byte(in), binary.BigEndian); got != want || ok != (want != "") {
			t.Errorf("DecodeUTF16(% x) = %q, %v, want %q", in, got, ok, want)
		}
	}
}

func TestXMLReaderDecodesTheDeclaredEncoding(t *testing.T) {
	for _, c := range []struct{ label, rest, want string }{
		{"GBK", "<a>\xb8\xbd</a>", "附"},
		{"gb2312", "<a>\xb8\xbd</a>", "附"},
		{"GB18030", "<a>\xfe\x59</a>", "\u9fb4"},
		{"UTF8", "<a>附</a>", "附"},
		{"UTF-16", "<a>a</a>", ""},
		{"GBK", "<a>\xff</a>", ""},
		{"GBK", `<?xml version="1.0" encoding="GBK"?><a>a</a>`, ""},
	} {
		d := xml.NewDecoder(strings.NewReader(`<?xml version="1.0" encoding="` + c.label + `"?>` + c.rest))
		d.CharsetReader = charset.NewXMLReader
		var got string
		if err := d.Decode(&got); got != c.want || (err == nil) != (c.want != "") {
			t.Errorf("%+q in %s reads %q, %v, want %q", c.rest, c.label, got, err, c.want)
		}
	}
}

func FuzzDecode(f *testing.F) {
	f.Add([]byte("\xb8\xbd\xbc\xfe"))
	f.Add([]byte("附件"))
	f.Fuzz(func(t *testing.T, b []byte) {
		if text, ok := charset.Decode(b); !utf8.ValidString(text) || (!ok && text != "") {
			t.Errorf("Decode(%q) = %q, %v", b, text, ok)
		}
	})
}
