package files

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/mirrorfile"
)

// A sourceOfOneFile returns the same bytes under every name.
type sourceOfOneFile []byte

func (s sourceOfOneFile) Fetch(context.Context, string) ([]byte, error) { return s, nil }
func (s sourceOfOneFile) String() string                                { return "upstream" }

// An upstream of another release is not corrupt or late, so its operator needs the versions and the
// remedy, however often the mirror asks.
func TestUpstreamWithADifferentFormatVersion(t *testing.T) {
	for version, want := range map[uint64]string{
		2: "format version is 2, but this program reads only version 3",
		4: "format version is 4, but this program reads only version 3; install a newer release",
	} {
		base := mirrorfile.Manifest{Version: version, Number: 1, IsBase: true}
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, base.FileName()), base.Marshal(), 0o600); err != nil {
			t.Fatal(err)
		}

		directory := NewDirectory(dir)
		for range 2 {
			_, err := directory.Fetch(t.Context(), mirrorfile.PointerName)
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("Fetch(a directory of version %d) = %v, want %q", version, err, want)
			}
		}

		_, err := fetchManifest(t.Context(), sourceOfOneFile(base.Marshal()), base.FileName())
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("fetchManifest(version %d) = %v, want %q", version, err, want)
		}

		if errors.Is(err, errCorrupt) {
			t.Errorf("fetchManifest(version %d) = %v, want an error other than errCorrupt", version, err)
		}
	}
}
