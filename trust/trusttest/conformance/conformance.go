// Package conformance locates the conformance data for tests: certificates, sealed files and other
// samples that were made by other software. The data is not part of the repository, so a test that
// needs it is skipped where it is absent.
package conformance

import (
	"os"
	"path/filepath"
	"testing"
)

// Dir returns the directory of the conformance data: $HUTONG_CONFORMANCE, or ../shared/conformance
// relative to the module root. It skips the test if the default directory does not exist. A test
// fails if the data exists but a file is missing.
func Dir(t testing.TB) string {
	t.Helper()
	if dir := os.Getenv("HUTONG_CONFORMANCE"); dir != "" {
		return dir
	}

	dir := filepath.Join(moduleRoot(t), "..", "shared", "conformance")
	if info, err := os.Stat(dir); err != nil || !info.IsDir() {
		t.Skipf("no conformance data at %s; set HUTONG_CONFORMANCE to its directory to run this test", dir)
	}

	return dir
}

func moduleRoot(t testing.TB) string {
	dir, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}

	for {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir
		}

		parent := filepath.Dir(dir)
		if parent == dir {
			t.Fatal("no go.mod above the working directory")
		}

		dir = parent
	}
}
