package head_test

import (
	"bytes"
	"encoding/hex"
	"os"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/registry/head"
)

// TestFormatPage checks the example of a compact head in the page of the wire protocol.
func TestFormatPage(t *testing.T) {
	page := string(must(os.ReadFile("../../../docs/formats/federation.md")))
	_, block, _ := strings.Cut(page, "```text compact\n")
	block, _, _ = strings.Cut(block, "```")
	compact := must(hex.DecodeString(strings.Join(strings.Fields(block), "")))
	d, err := head.ReadCompact(compact)
	if err != nil {
		t.Fatalf("ReadCompact(the example) = %v, want no error", err)
	}

	if !strings.Contains(page, d.Digest.String()) {
		t.Errorf("Digest = %s, which the page does not say", d.Digest)
	}

	if got := d.MarshalCompact(); !bytes.Equal(got, compact) {
		t.Errorf("MarshalCompact() = %x, want the page's %x", got, compact)
	}
}
