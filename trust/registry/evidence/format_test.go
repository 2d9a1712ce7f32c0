package evidence_test

import (
	"os"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/registry/evidence"
	"github.com/hutong-project/hutong/trust/registry/national"
)

func TestFormatPage(t *testing.T) {
	text := string(must(os.ReadFile("../../../docs/formats/evidence.md")))
	block := func(name string) string {
		_, after, found := strings.Cut(text, "```"+name+"\n")
		inner, _, closed := strings.Cut(after, "\n```")
		if !found || !closed {
			t.Fatalf("the page has no block %q", name)
		}
		return inner
	}
	n, err := national.Read([]byte(block("json national")))
	if err != nil || n.CheckPinned(n.Digest) != nil {
		t.Fatalf("Read(the page's national list) = %v, want it signed and without an error", err)
	}
	raw := block("json evidence")
	f, err := evidence.Read([]byte(raw))
	if err != nil || len(f.Proofs) != 1 {
		t.Fatalf("Read(the example) = %v, %v, want one proof", f, err)
	}
	if why, err := f.Proofs[0].Check(n); err != nil || why != block("text why") {
		t.Errorf("Check() = %q, %v, want %q as the page says", why, err, block("text why"))
	}
	if again := string(must(f.Marshal())); again != raw {
		t.Errorf("Marshal() = %s, want the page's %s", again, raw)
	}
}
