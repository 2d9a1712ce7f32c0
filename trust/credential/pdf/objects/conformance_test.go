//go:build integration

package objects_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/hutong-project/hutong/trust/credential/pdf/objects"
	"github.com/hutong-project/hutong/trust/trusttest/conformance"
)

// Files of other writers: every listed object is readable, and the file ends with a revision.
func TestConformanceOtherWriters(t *testing.T) {
	for _, pattern := range []string{"real/*.pdf", "files/sealed-pdf/*.pdf"} {
		paths, _ := filepath.Glob(filepath.Join(conformance.Dir(t), "..", "cases", pattern))
		if len(paths) == 0 {
			t.Fatalf("no files match %s", pattern)
		}

		for _, path := range paths {
			data, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}

			f, err := objects.Open(data, nil)
			// In this file a line was inserted, so all its offsets are wrong.
			if shifted := filepath.Base(path) == "seal-z-digest-rewritten.pdf"; (err != nil) != shifted {
				t.Fatalf("Open(%s) = %v, want an error: %t", path, err, shifted)
			} else if shifted {
				continue
			}

			size, _ := f.Trailer().Get("Size").(int64)
			for n := range int(size) {
				if _, err := f.Resolve(objects.Ref{Number: n}); err != nil {
					t.Errorf("%s: object %d: %v", path, n, err)
				}
			}

			root, _ := objects.ResolveAs[objects.Dict](f, f.Trailer().Get("Root"))
			if root.Get("Pages") == nil || !f.EndsRevision(len(data)) {
				t.Errorf("%s: catalog %v, EndsRevision = %t, want pages and true",
					path, root, f.EndsRevision(len(data)))
			}
		}
	}
}
