package lint

import (
	"bytes"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
)

// A key is verified with our own curve arithmetic only after sm2sig.NewTables. A further caller would
// escape verify.tablesOff, and make docs/reference/settings.md untrue.
func TestTablesHaveNoOtherUser(t *testing.T) {
	want := []string{
		"cmd/hutong-bench/internal/bench", // measures them
		"node/server/knownkeys",           // obeys the setting
		"trust/crypto/knownanswers",       // tries them on a sample
	}

	var got []string
	root := os.DirFS(repository)
	err := fs.WalkDir(root, ".", func(file string, _ fs.DirEntry, err error) error {
		if err != nil || path.Ext(file) != ".go" || strings.HasSuffix(file, "_test.go") {
			return err
		}

		text, err := fs.ReadFile(root, file)
		if bytes.Contains(text, []byte("sm2sig.NewTables")) {
			got = append(got, path.Dir(file))
		}

		return err
	})
	if err != nil {
		t.Fatal(err)
	}

	if got = slices.Compact(got); !slices.Equal(got, want) {
		t.Errorf("users of sm2sig.NewTables = %q, want %q", got, want)
	}
}
