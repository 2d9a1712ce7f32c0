//go:build integration

package sm3_test

import (
	"encoding/hex"
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/trusttest/conformance"
)

func TestConformanceSM3(t *testing.T) {
	files, err := filepath.Glob(filepath.Join(conformance.Dir(t), "sm2", "*sm3*.json"))
	if err != nil {
		t.Fatal(err)
	}

	if len(files) == 0 {
		t.Fatal("the conformance data has no sm2/*sm3*.json")
	}

	for _, file := range files {
		data, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}

		var vectors struct{ Vectors []vector }
		if err := json.Unmarshal(data, &vectors); err != nil { // their file, not our format
			t.Fatalf("%s: %v", file, err)
		}

		for _, v := range vectors.Vectors {
			input := unhex(t, v.InputHex)
			switch {
			case v.SM3Hex != "":
				if got := sm3.Sum(input).String(); got != v.SM3Hex {
					t.Errorf("%s line %d: Sum = %s, want %s", filepath.Base(file), v.Line, got, v.SM3Hex)
				}
			case v.HMACHex != "":
				if got := sm3.HMAC(unhex(t, v.KeyHex), input); hex.EncodeToString(got[:]) != v.HMACHex {
					t.Errorf("%s line %d: HMAC = %x, want %s", filepath.Base(file), v.Line, got, v.HMACHex)
				}
			default:
				t.Errorf("%s line %d: neither sm3Hex nor hmacHex", filepath.Base(file), v.Line)
			}
		}
	}
}

// vector has the fields of both files. Either sm3Hex or hmacHex is set.
type vector struct {
	KeyHex, InputHex, SM3Hex, HMACHex string
	Line                              int
}

func unhex(t *testing.T, s string) []byte {
	t.Helper()
	b, err := hex.DecodeString(s)
	if err != nil {
		t.Fatal(err)
	}

	return b
}
