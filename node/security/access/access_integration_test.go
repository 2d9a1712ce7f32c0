//go:build integration

package access

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// A file of 1,001 tokens works. Saving 150,000 more exceeds the size limit and leaves the file
// unchanged.
func TestManyTokens(t *testing.T) {
	path := filepath.Join(t.TempDir(), "access.yaml")
	var entries []Principal
	appendTokens := func(n int) {
		for range n {
			_, digest := NewToken()
			entries = append(entries, Principal{
				Name:      fmt.Sprintf("t%05d", len(entries)),
				Authority: "11310000000013127D",
				Digest:    digest.String(),
			})
		}
	}

	appendTokens(1000)
	if err := WriteTokenFile(path, entries); err != nil {
		t.Fatalf("WriteTokenFile(%d tokens) = %v, want nil", len(entries), err)
	}

	token := must(AddToken(path, "one more", "B"))
	if p, err := must(OpenTokens(path)).Principal(token); err != nil || p.Authority != "B" {
		t.Errorf("Principal(the last of 1001) = %+v, %v, want authority B", p, err)
	}

	before := must(os.ReadFile(path))
	appendTokens(150_000)
	if err := WriteTokenFile(path, entries); err == nil || !strings.Contains(err.Error(), "nothing was changed") {
		t.Errorf("WriteTokenFile(%d tokens) = %v, want an error", len(entries), err)
	}

	if after := must(os.ReadFile(path)); !bytes.Equal(after, before) {
		t.Error("the file changed although saving it failed")
	}
}
