package province

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// Create replaces only what it has marked as its own, so it must create nothing without the marker.
func TestCreateCanBeRetriedAfterMarkerFails(t *testing.T) {
	dir := t.TempDir()
	markerPath := filepath.Join(dir, pendingStateFile)
	trusttest.Must(0, os.Mkdir(markerPath, 0o700)) // a file cannot replace a directory

	protector := keyfile.Protector{Passphrase: []byte("a passphrase of the tests"), Rounds: 1}
	opts := Options{Code: "310000", NodeAddresses: trusttest.Must(LayOutNodes([]string{"127.0.0.1"}, 7100, 3))}
	if _, err := Create(dir, protector, opts); err == nil {
		t.Fatal("Create() without writing the marker = nil, want an error")
	}

	trusttest.Must(0, os.Remove(markerPath))
	if _, err := Create(dir, protector, opts); err != nil {
		t.Errorf("Create() again = %v", err)
	}
}
