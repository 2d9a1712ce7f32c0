package formats

import "testing"

func TestParseName(t *testing.T) {
	for name, want := range map[string]string{"HT1": "HT1", "ofd": "OFD", "": "", "pdf": "PDF", "DOCX": ""} {
		if got, err := ParseName(name); got != want || (err == nil) != (want != "") {
			t.Errorf("ParseName(%q) = %q, %v, want %q", name, got, err, want)
		}
	}
}
