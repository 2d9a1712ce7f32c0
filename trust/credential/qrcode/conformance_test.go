//go:build integration

package qrcode

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"math/big"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fxamacker/cbor/v2"

	"github.com/hutong-project/hutong/trust/trusttest/conformance"
)

// A layersCase is a file of the public test data in dcc/: a code of another format with the same
// layers, each layer's bytes, and the expected results.
type layersCase struct {
	Text       string `json:"PREFIX"`
	Compressed string `json:"COMPRESSED"`
	COSE       string `json:"COSE"`
	Context    struct {
		Certificate string `json:"CERTIFICATE"`
	} `json:"TESTCTX"`
	Expected map[string]bool `json:"EXPECTEDRESULTS"`
}

// EU health certificates (DCC) have the same layers as HT1 codes. decodeLayers runs each public
// test code through this package's base45, zlib and CBOR readers, and reports whether it decodes,
// whether it decompresses and whether its signature verifies. Each answer must equal the flag in
// the case's JSON file.
func TestConformanceLayers(t *testing.T) {
	root := filepath.Join(conformance.Dir(t), "dcc")
	files, err := filepath.Glob(filepath.Join(root, "*", "*.json"))
	if err != nil || len(files) == 0 {
		t.Fatalf("no cases in %s", root)
	}

	checked := map[string]int{}
	for _, file := range files {
		if filepath.Base(file) == "index.json" { // the image index is not a case
			continue
		}

		data, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}

		var c layersCase
		if err := json.Unmarshal(bytes.TrimPrefix(data, []byte("\xEF\xBB\xBF")), &c); err != nil {
			t.Fatalf("%s: %v", file, err)
		}

		if !hasFormatPrefix(c.Text) {
			continue
		}

		for flag, got := range c.decodeLayers(t, file) {
			if want, ok := c.Expected[flag]; ok {
				checked[flag]++
				if got != want {
					t.Errorf("%s: %s is %v, want %v", file, flag, got, want)
				}
			}
		}
	}

	if len(checked) == 0 {
		t.Error("no case has a flag that this package answers")
	}

	t.Logf("flags checked: %v", checked)
}

// decodeLayers returns the result flags of the layers that a code reached.
func (c *layersCase) decodeLayers(t *testing.T, file string) map[string]bool {
	flags := map[string]bool{}
	packed, err := appendBase45Decoded(nil, c.Text[4:])
	flags["EXPECTEDB45DECODE"] = err == nil &&
		(c.Compressed == "" || strings.EqualFold(hex.EncodeToString(packed), c.Compressed))
	cose, err := (&inflater{compressed: packed}).inflate()
	flags["EXPECTEDCOMPRESSION"] = err == nil && (c.COSE == "" || strings.EqualFold(hex.EncodeToString(cose), c.COSE))
	if err != nil {
		return flags
	}

	protected, payload, signature, fault := readSign1(cose)
	if fault != "" {
		// The reader may reject only what the library rejects too, or encodes differently.
		var item any
		if cbor.Unmarshal(cose, &item) == nil && c.Expected["EXPECTEDVERIFY"] {
			if again, _ := deterministicCBOR.Marshal(item); bytes.Equal(again, cose) {
				t.Errorf("%s: reading the COSE_Sign1: %s", file, fault)
			}
		}

		return flags
	}

	// the cases that must not verify also have faults above these layers, such as a wrong key hint
	if c.Expected["EXPECTEDVERIFY"] {
		if string(protected) == "\xA0" {
			protected = nil // RFC 9052 section 4.4: an empty map is signed as an empty byte string
		}

		message, _, _ := appendSigStructure(nil, protected, "", payload)
		flags["EXPECTEDVERIFY"] = c.isSignatureValid(message, signature)
	}

	return flags
}

// readSign1 reads a COSE_Sign1 with any tags. It skips the unprotected header, whose values are
// numbers and byte strings.
func readSign1(cose []byte) (protected, payload, signature []byte, fault string) {
	r := cborReader{data: cose}
	for r.nextHasMajorType(majorTag) {
		r.readHead(majorTag, "a tag")
	}

	r.expectHead(majorArray, 4, "the count of elements")
	protected = r.readBytes(0, MaxInflatedSize, "the protected header")
	for range 2 * r.readCount(majorMap, 0, 8, "the unprotected header") {
		switch {
		case r.nextHasMajorType(majorUint):
			r.readHead(majorUint, "a label")
		case r.nextHasMajorType(majorNegInt):
			r.readHead(majorNegInt, "a value")
		default:
			r.readBytes(0, MaxInflatedSize, "a value")
		}
	}

	payload = r.readBytes(1, MaxInflatedSize, "the payload")
	signature = r.readBytes(1, MaxInflatedSize, "the signature")
	r.expectEnd("the COSE_Sign1")
	return protected, payload, signature, r.problem
}

// isSignatureValid checks the case's signature with the standard library. It shows that message is
// the Sig_structure that the issuer built.
func (c *layersCase) isSignatureValid(message, signature []byte) bool {
	der, _ := base64.StdEncoding.DecodeString(c.Context.Certificate)
	certificate, err := x509.ParseCertificate(der)
	if err != nil {
		return false
	}

	sum := sha256.Sum256(message)
	half := len(signature) / 2
	switch key := certificate.PublicKey.(type) {
	case *ecdsa.PublicKey:
		return ecdsa.Verify(
			key,
			sum[:],
			new(big.Int).SetBytes(signature[:half]),
			new(big.Int).SetBytes(signature[half:]),
		)
	case *rsa.PublicKey:
		return rsa.VerifyPSS(key, crypto.SHA256, sum[:], signature, nil) == nil
	}

	return false
}
