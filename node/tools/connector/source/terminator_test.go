package source

import (
	"strings"
	"testing"
)

func TestTrimTerminator(t *testing.T) {
	for query, want := range map[string]string{
		"SELECT 1;\r\n":                         "SELECT 1",
		"SELECT 1; -- 全部证照\n":                   "SELECT 1",
		"SELECT 1;\n-- SELECT 2;\n/* a; */ ;\n": "SELECT 1",
		"SELECT 1； -- c":                        "SELECT 1",
		"SELECT 1; # note":                      "SELECT 1",
		"-- a; b\nSELECT ';', \";\", `;`; -- c": "-- a; b\nSELECT ';', \";\", `;`",
		"SELECT '; -- text'":                    "SELECT '; -- text'",
		"SELECT 1; SELECT 2; -- c":              "SELECT 1; SELECT 2; -- c",
		"SELECT 1; /* a */ SELECT 2 /* b */":    "SELECT 1; /* a */ SELECT 2 /* b */",
	} {
		if got := trimTerminator(query); got != want {
			t.Errorf("trimTerminator(%q) = %q, want %q", query, got, want)
		}
	}
}

func FuzzTrimTerminator(f *testing.F) {
	f.Add("SELECT ';'; /* a */ -- b")
	f.Fuzz(func(t *testing.T, query string) {
		if got := trimTerminator(query); !strings.HasPrefix(query, got) {
			t.Errorf("trimTerminator(%q) = %q, want a prefix", query, got)
		}
	})
}
