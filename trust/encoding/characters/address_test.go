package characters_test

import (
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/encoding/characters"
)

func TestValidHTTPS(t *testing.T) {
	long := strings.Repeat("a", 63)
	for _, s := range []string{
		"https://trust.example/310000",
		"https://trust.example",
		"https://a",
		"https://TRUST.example:8443/",
		"https://trust.example?list=1",
		"https://xn--fiqs8s.example/%E4%BA%92",
		"https://10.0.0.1",
		"https://255.255.255.255:65535/a?b=c/d?",
		"https://3com.example/~a;b=(c)!$&'*+,@:",
		"https://[::]/",
		"https://[::1]:443",
		"https://[2001:db8::1]/",
		"https://[1:2:3:4:5:6:7:8]",
		"https://[1:2:3:4:5:6:7::]",
		"https://[::2:3:4:5:6:7:8]",
		"https://" + long + "." + long + "." + long + "." + long[:61],
	} {
		if !characters.IsHTTPSURL(s) {
			t.Errorf("IsHTTPSURL(%q) = false, want true", s)
		}
	}

	for _, s := range []string{
		"",
		"https://",
		"https:///a",
		"http://trust.example",
		"HTTPS://trust.example",
		"https:trust.example",
		"//trust.example",
		"https://?a",
		"https://user@trust.example",
		"https://a:b@trust.example/",
		"https://trust.example/#a",
		"https://trust.example#",
		"https://trust.example:",
		"https://trust.example:65536",
		"https://trust.example:0443",
		"https://trust.example:https",
		"https://trust.example:1:2",
		"https://2001:db8::1/",
		"https://[2001:db8::1",
		"https://[2001:db8::1]443",
		"https://[2001:db8::1]:",
		"https://[fe80::1%25eth0]",
		"https://[::ffff:10.0.0.1]",
		"https://[:::]",
		"https://[1::2::3]",
		"https://[1:2:3:4:5:6:7]",
		"https://[1:2:3:4:5:6:7:8:9]",
		"https://[1:2:3:4:5:6:7:8::]",
		"https://[12345::]",
		"https://[]",
		"https://10.0.0.256",
		"https://10.0.0.01",
		"https://127.1",
		"https://0x7f.0.0.1",
		"https://1",
		"https://trust.example.",
		"https://.example",
		"https://trust..example",
		"https://-a.example",
		"https://a-.example",
		"https://a_b.example",
		"https://互通.example",
		"https://a b",
		"https://" + long + "a",
		"https://" + long + "." + long + "." + long + "." + long[:62],
		"https://trust.example/a b",
		"https://trust.example/é",
		"https://trust.example/%",
		"https://trust.example/%4",
		"https://trust.example/%zz",
		"https://trust.example/\x00",
		"https://trust.example/\\",
		`https://trust.example/"`,
		"https://trust.example/<a>",
		"https://trust.example/[a]",
		"https://trust.example\n",
	} {
		if characters.IsHTTPSURL(s) {
			t.Errorf("IsHTTPSURL(%q) = true, want false", s)
		}
	}
}
