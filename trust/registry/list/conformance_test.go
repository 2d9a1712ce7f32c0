//go:build integration

package list_test

import (
	"encoding/json"
	"encoding/pem"
	"os"
	"path/filepath"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/trusttest/conformance"
)

// TestConformanceGenuineAnchors makes trust lists of genuine provincial CA certificates: they chain
// to the genuine national root, a certificate of another root is refused, and the rest counts.
func TestConformanceGenuineAnchors(t *testing.T) {
	dir := filepath.Join(conformance.Dir(t), "certs")
	var expected struct {
		Certs []struct {
			File, ProvinceCode, ChainsTo, Result string
			SelfSigned                           bool
		}
	}
	text, err := os.ReadFile(filepath.Join(dir, "expected.json"))
	if err != nil {
		t.Fatalf("no genuine certificates: %v", err)
	}

	if err := json.Unmarshal(text, &expected); err != nil {
		t.Fatalf("reading expected.json: %v", err)
	}

	read := func(file string) []byte {
		block, _ := pem.Decode(must(os.ReadFile(filepath.Join(dir, file))))
		if block == nil {
			t.Fatalf("%s holds no PEM block", file)
		}

		return block.Bytes
	}

	tried := 0
	for _, c := range expected.Certs {
		if c.SelfSigned || c.ProvinceCode == "" || c.ChainsTo == "" {
			continue
		}

		tried++
		l := newFirstList()
		e := newNationalEntry()
		l.Province = trust.Province(c.ProvinceCode)
		e.Code = trust.Province(c.ProvinceCode)
		e.Types = []string{"*"}
		l.Anchors = []list.Anchor{newAnchor("foreign", testPKI().stranger), newAnchor("genuine", read(c.File))}
		e.Authorities = []string{l.Anchors[0].Authority}
		got := list.Evaluate(signWithQuorum(t, l), e, []*certs.Certificate{must(certs.Parse(read(c.ChainsTo)))})
		if len(got.Anchors) != 1 || got.Anchors[0].ID != "genuine" {
			t.Errorf("%s: Evaluate() accepts %d anchors and refuses %v, want only the genuine one accepted",
				c.File, len(got.Anchors), got.RefusedAnchors)
			continue
		}

		if len(got.RefusedAnchors) != 1 || got.RefusedAnchors[0].Code != trust.NotChained {
			t.Errorf("%s: Evaluate() refuses %v, want only the foreign anchor, as not-chained",
				c.File, got.RefusedAnchors)
			continue
		}

		if got.Anchors[0].Covers(must(certs.Parse(testPKI().leaf))) {
			t.Errorf("%s: Covers() with empty subjects = true, want false", c.File)
		}
	}

	if tried == 0 {
		t.Fatal("expected.json names no provincial certificate")
	}
}
