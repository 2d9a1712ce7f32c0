package charset_test

import (
	"io"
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

func TestDecodeUTF16(t *testing.T) {
	if got := charset.DecodeUTF16([]byte("\x9f\x99\xd8\x40\xdc\x00\x00")); got != "龙𠀀" {
		t.Errorf("DecodeUTF16 = %q, want 龙𠀀", got)
	}
}

func TestReader(t *testing.T) {
	for name, in := range map[string]string{"GBK": "\xb8\xbd", "gb2312": "\xb8\xbd", "GB18030": "\xb8\xbd", "UTF8": "附"} {
		r, ok := charset.Reader(name, strings.NewReader(in))
		if !ok {
			t.Errorf("Reader(%s) is refused", name)
			continue
		}
		if got, err := io.ReadAll(r); err != nil || string(got) != "附" {
			t.Errorf("Reader(%s) reads %q, %v, want 附", name, got, err)
		}
	}
	if _, ok := charset.Reader("UTF-16", strings.NewReader("")); ok {
		t.Error("Reader(UTF-16) is taken, want it refused")
	}
}

func FuzzDecode(f *testing.F) {
	f.Add([]byte("\xb8\xbd\xbc\xfe"))
	f.Add([]byte("附件"))
	f.Fuzz(func(t *testing.T, b []byte) {
		if text, ok := charset.Decode(b); !utf8.ValidString(text) || !ok && text != "" {
			t.Errorf("Decode(%q) = %q, %v", b, text, ok)
		}
	})
}
