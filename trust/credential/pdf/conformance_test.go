//go:build integration

package pdf_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/trusttest/conformance"
)

// Files that other programs made are read, and their signatures verify under the certificates that
// they carry.
func TestConformanceSignaturesVerify(t *testing.T) {
	for name, want := range map[string]struct {
		err             error
		altered, longer bool
	}{
		"real/rsasign":                                   {},
		"files/sealed-pdf/cms-sm2-twice":                 {},
		"files/sealed-pdf/cms-rsa-no-attributes":         {},
		"real/sm2sign":                                   {},
		"files/sealed-pdf/seal-z-digest-no-form":         {},
		"files/sealed-pdf/seal-plain-digest":             {},
		"files/sealed-pdf/cms-sm2":                       {},
		"files/sealed-pdf/cms-sm2-digest-inside":         {},
		"files/sealed-pdf/cms-sm2-altered":               {altered: true},
		"files/sealed-pdf/seal-z-digest-saved-by-viewer": {longer: true},
		"files/sealed-pdf/seal-z-digest-rewritten":       {err: credential.ErrRewritten},
		"files/sealed-pdf/unsigned":                      {err: credential.ErrUnsigned},
	} {
		file, err := os.ReadFile(filepath.Join(conformance.Dir(t), "..", "cases", name+".pdf"))
		if err != nil {
			t.Fatal(err)
		}

		c, err := readSignedPDF(file)
		if !errors.Is(err, want.err) {
			t.Errorf("Read(%s) = %v, want %v", name, err, want.err)
		}

		if err != nil {
			continue
		}

		c = c.WithLastIssuerSignature(func(*credential.Credential) bool { return true })
		_, intact := c.SealedDocument.Parties(nil)
		if intact == want.altered {
			t.Errorf("%s: intact = %v, want %v", name, intact, !want.altered)
		}

		if (c.File.SealedSize < len(file)) != want.longer {
			t.Errorf("%s: %d of %d bytes are sealed, want unsealed bytes: %v",
				name, c.File.SealedSize, len(file), want.longer)
		}

		if c.IssuedAt == 0 {
			t.Errorf("%s: IssuedAt is not set", name)
		}
	}
}
