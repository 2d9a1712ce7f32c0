package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestCRLProxyIsValidated(t *testing.T) {
	for proxy, wantErr := range map[string]string{
		"http://proxy.example:3128":                  "<nil>",
		"https://hutong@[fd00::9]:3128/":             "<nil>",
		"proxy.example:3128":                         "must be a URL",
		"http://proxy.example":                       "must be a URL",
		"socks5://proxy.example:1080":                "must be a URL",
		"http://proxy.example:80/proxy.pac":          "must be a URL",
		"http://hutong:hunter2@proxy.example:3128":   "remove the password",
		"http://hutong:hunter2%@proxy.example:3128":  "must be a URL",
		"http://hutong:1#hunter2@proxy.example:3128": "must be a URL",
	} {
		_, err := Parse(fmt.Appendf(nil, "crls: {proxy: %q}\n%s", proxy, exampleNodeYAML(t)))
		if !strings.Contains(fmt.Sprint(err), wantErr) {
			t.Errorf("crls.proxy %s: error = %v, want %s", proxy, err, wantErr)
		}

		if strings.Contains(fmt.Sprint(err), "hunter2") {
			t.Errorf("the error contains the password: %v", err)
		}
	}
}
