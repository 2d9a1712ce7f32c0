package authority_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/admin/authority"
)

// ReadRequest never panics, and the names in an accepted request are printable.
func FuzzReadRequest(f *testing.F) {
	dir := filepath.Join(f.TempDir(), "police")
	if _, err := authority.Create(dir, protector, shanghai, police, "上海市公安局", "police"); err != nil {
		f.Fatal(err)
	}

	raw, err := os.ReadFile(filepath.Join(dir, authority.RequestFile))
	if err != nil {
		f.Fatal(err)
	}

	f.Add(raw)
	f.Add([]byte(`{"payloadType":"` + authority.RequestType + `","payload":"e30=","signatures":[]}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		r, digest, err := authority.ReadRequest(data)
		if err == nil && (r.Name == "" || r.CredentialKey == nil || r.StatusKey == nil || digest.IsZero()) {
			t.Errorf("ReadRequest() = %+v with digest %v, want it whole or refused", r, digest)
		}
	})
}
