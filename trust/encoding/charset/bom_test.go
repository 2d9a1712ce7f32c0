package charset

import (
	"io"
	"strings"
	"testing"
	"testing/iotest"
)

func TestDecodeBOM(t *testing.T) {
	for file, want := range map[string]string{
		"":                      "",
		"a":                     "a",
		"\xb5\xf5\xcf\xfa":      "\xb5\xf5\xcf\xfa",
		"\ufeff":                "",
		"\ufeff吊\xff":           "吊\xff",
		"\xff\xfe":              "",
		"\xff\xfea\x00\x0a\x54": "a吊",
		"\xfe\xff\x00a\x54\x0a": "a吊",
	} {
		if got := string(DecodeBOM([]byte(file))); got != want {
			t.Errorf("DecodeBOM(%q) = %q, want %q", file, got, want)
		}

		got, err := io.ReadAll(NewBOMReader(iotest.OneByteReader(strings.NewReader(file))))
		if err != nil || string(got) != want {
			t.Errorf("NewBOMReader(%q) reads %q, %v, want %q", file, got, err, want)
		}
	}
}

func TestDecodeFile(t *testing.T) {
	for file, want := range map[string]string{
		"zt = '\xb5\xf5\xcf\xfa'":  "zt = '吊销'",
		"zt = '\xca\xa7\xd0\xa7'":  "zt = '失效'", // also valid UTF-8
		"\ufeff\xca\xa7\xd0\xa7":   "ʧЧ",
		"\xff\xfe\x0a\x54":         "吊",
		"\x84\x31\x95\x33\xb5\xf5": "吊",
		"a\x00b\x00":               "",
		"\ufeff\xb5\xf5":           "",
	} {
		if got, ok := DecodeFile([]byte(file)); got != want || ok != (want != "") {
			t.Errorf("DecodeFile(%q) = %q, %t, want %q", file, got, ok, want)
		}
	}
}
