//go:build integration

package sealcheck_test

import (
	"encoding/hex"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"testing"

	"github.com/hutong-project/hutong/trust/credential/eseal"
	"github.com/hutong-project/hutong/trust/credential/sealcheck"
	"github.com/hutong-project/hutong/trust/trusttest/conformance"
)

// Each signature that a third-party program put into a PDF verifies over the bytes that its
// /ByteRange names. Its timestamp, if any, covers the signature.
func TestConformanceValuesOfPDFs(t *testing.T) {
	ranges := regexp.MustCompile(`/ByteRange\s*\[\s*0\s+(\d+)\s+(\d+)\s+(\d+)`)
	for _, name := range []string{
		"real/sm2sign",
		"real/rsasign",
		"files/sealed-pdf/seal-z-digest-no-form",
		"files/sealed-pdf/seal-plain-digest",
		"files/sealed-pdf/cms-sm2",
		"files/sealed-pdf/cms-sm2-twice",
		"files/sealed-pdf/cms-sm2-digest-inside",
		"files/sealed-pdf/cms-rsa-no-attributes",
	} {
		file, err := os.ReadFile(filepath.Join(conformance.Dir(t), "..", "cases", name+".pdf"))
		if err != nil {
			t.Fatalf("no such case: %v", err)
		}

		found := ranges.FindAllSubmatch(file, -1)
		if len(found) == 0 {
			t.Errorf("%s has no byte range", name)
		}

		for _, m := range found {
			number := func(i int) int {
				n, _ := strconv.Atoi(string(m[i]))
				return n
			}

			gapStart, gapEnd, tailLength := number(1), number(2), number(3)
			value, _ := hex.DecodeString(string(file[gapStart+1 : gapEnd-1]))
			s := readSignature(t, value, slices.Concat(file[:gapStart], file[gapEnd:][:tailLength]))
			if verifyOutcome(s, sealcheck.EmptyTrustOptions()) != sealcheck.Passed {
				t.Errorf("%s: %v, want signature and content to pass",
					name, s.Verify(sealcheck.EmptyTrustOptions(), valueNotYetVerified).Checks)
			}

			if token, over := s.ParsedValue.TimestampToken(); token != nil {
				stamp, err := eseal.ParseTimestamp(token)
				if err != nil {
					t.Errorf("%s: ParseTimestamp() = %v, want nil", name, err)
					continue
				}

				if !stamp.Covers(over) {
					t.Errorf("%s: the timestamp does not cover the signature", name)
				}
			}
		}
	}
}
