package fontfiles

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/image/font/gofont/gomono"
)

func TestLoad(t *testing.T) {
	dir := t.TempDir()
	latin, zip := filepath.Join(dir, "latin.ttf"), filepath.Join(dir, "zip.ttf")
	for path, data := range map[string][]byte{latin: gomono.TTF, zip: []byte("PK\x03\x04")} {
		if err := os.WriteFile(path, data, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if set, err := Load(latin); err != nil || HasChinese(set) {
		t.Errorf("Load of a Latin font: %v, want that font alone", err)
	}
	for _, bad := range []string{zip, filepath.Join(dir, "absent.ttf")} {
		if _, err := Load(latin, bad); err == nil || !strings.Contains(err.Error(), bad) {
			t.Errorf("Load = %v, want an error that names %s", err, bad)
		}
	}
}
