package fontfiles

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestLoadNamesTheBadFile(t *testing.T) {
	zip := filepath.Join(t.TempDir(), "zip.ttf")
	if err := os.WriteFile(zip, []byte("PK\x03\x04"), 0o600); err != nil {
		t.Fatal(err)
	}

	for _, bad := range []string{zip, zip + ".absent"} {
		if _, err := Load(bad); err == nil || !strings.Contains(err.Error(), bad) {
			t.Errorf("Load = %v, want an error that names %s", err, bad)
		}
	}

	if HasChinese(nil) {
		t.Error("HasChinese(nil) = true")
	}
}
