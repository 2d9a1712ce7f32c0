// Package slow marks the tests that run only with HUTONG_SLOW=1, so that `go test ./...` stays quick. .ci/run sets the variable.
package slow

import (
	"os"
	"testing"
)

// Enabled reports whether slow tests run.
func Enabled() bool { return os.Getenv("HUTONG_SLOW") == "1" }

// Test skips t unless slow tests run.
func Test(t testing.TB) {
	t.Helper()
	if !Enabled() {
		t.Skip("slow: set HUTONG_SLOW=1")
	}
}
