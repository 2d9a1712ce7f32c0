// Package tier supports the slower tiers of tests, which build tags select. It finds the external
// programs that such a test needs, provides a hutong binary, and defines the constant Long for
// extended runs.
package tier

import (
	"cmp"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// debianPackages maps a tool to the Debian package that provides it, where their names differ.
var debianPackages = map[string]string{
	"java":                       "openjdk-17-jdk-headless",
	"javac":                      "openjdk-17-jdk-headless",
	"node":                       "nodejs",
	"iconv":                      "libc-bin",
	"evp.h":                      "libssl-dev",
	"ip":                         "iproute2",
	"pg_config":                  "postgresql",
	"QtWebEngineWidgets.abi3.so": "python3-pyqt5.qtwebengine",
	"mutool":                     "mupdf-tools",
	"ZXingReader":                "zxing-cpp-tools",
	"NotoSerifCJK-Regular.ttc":   "fonts-noto-cjk",
	"pdftotext":                  "poppler-utils",
	"pdftoppm":                   "poppler-utils",
	"pdffonts":                   "poppler-utils",
	"pdfsig":                     "poppler-utils",
	"bcprov.jar":                 "libbcprov-java",
	"bcpkix.jar":                 "libbcpkix-java",
	"bcutil.jar":                 "libbcpkix-java",
	"pdfbox2.jar":                "libpdfbox2-java",
	"fontbox2.jar":               "libpdfbox2-java",
	"commons-logging.jar":        "libpdfbox2-java",
	"h2.jar":                     "libh2-java",
	"itext5.jar":                 "libitext5-java",
}

// RequireTool returns the path of a tool: a program on the PATH, or a file if name is absolute. If
// the tool is missing, it calls SkipOrFail with the name of the Debian package that provides it.
func RequireTool(t testing.TB, name string) string {
	t.Helper()
	path, err := exec.LookPath(name)
	if filepath.IsAbs(name) {
		path = name
		_, err = os.Stat(name)
	}

	if err != nil {
		SkipOrFail(t, name+": install the package "+cmp.Or(debianPackages[filepath.Base(name)], filepath.Base(name)))
	}

	return path
}

// SkipOrFail ends a test that cannot run on this machine. requirement completes the message "needs
// ...". The test is skipped unless the environment variable CI is set, in which case it fails,
// because a skip would go unnoticed.
func SkipOrFail(t testing.TB, requirement string) {
	t.Helper()
	if os.Getenv("CI") != "" {
		t.Fatal("needs " + requirement)
	}

	t.Skip("needs " + requirement)
}

// HutongBinary returns the path of a static hutong binary. It builds the binary for t, unless
// HUTONG_BINARY specifies a path. The working directory must be inside the module.
func HutongBinary(t testing.TB) string {
	t.Helper()
	if path := os.Getenv("HUTONG_BINARY"); path != "" {
		return path
	}

	path := filepath.Join(t.TempDir(), "hutong")
	build := exec.Command("go", "build", "-o", path, "github.com/hutong-project/hutong/cmd/hutong")
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("building hutong: %v\n%s", err, out)
	}

	return path
}

// JavaClient builds hutong-client.jar for t, and returns its path. The working directory must be inside the module.
func JavaClient(t testing.TB) string {
	t.Helper()
	RequireTool(t, "javac")
	goMod, err := exec.Command("go", "env", "GOMOD").Output()
	if err != nil {
		t.Fatalf("finding the module: %v", err)
	}

	dir := t.TempDir()
	script := filepath.Join(filepath.Dir(strings.TrimSpace(string(goMod))), "deploy/java/build.sh")
	if out, err := exec.Command(script, dir).CombinedOutput(); err != nil {
		t.Fatalf("building hutong-client.jar: %v\n%s", err, out)
	}

	return filepath.Join(dir, "hutong-client.jar")
}
