package issuer

import (
	"os"
	"path/filepath"
	"testing"
)

func TestAppendPackagedReader(t *testing.T) {
	reader := filepath.Join(t.TempDir(), "hutong-client.jar")
	if err := os.WriteFile(reader, nil, 0o644); err != nil {
		t.Fatal(err)
	}

	for _, test := range []struct{ name, classPath, reader, want string }{
		{"the package is installed", "driver.jar", reader, "driver.jar" + string(filepath.ListSeparator) + reader},
		{"the package is not installed", "driver.jar", reader + ".missing", "driver.jar"},
		{"--jdbc is missing", "", reader, ""},
	} {
		if got := appendPackagedReader(test.classPath, test.reader); got != test.want {
			t.Errorf("%s: appendPackagedReader() = %q, want %q", test.name, got, test.want)
		}
	}
}
