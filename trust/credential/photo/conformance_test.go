//go:build integration

package photo

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/hutong-project/hutong/trust/trusttest/conformance"
)

// TestConformanceImages compares every image of the public test data in dcc/png with its index.
func TestConformanceImages(t *testing.T) {
	root := filepath.Join(conformance.Dir(t), "dcc", "png")
	raw, err := os.ReadFile(filepath.Join(root, "index.json"))
	if err != nil {
		t.Fatalf("no pictures in %s", root)
	}

	var index []struct {
		File string  `json:"file"`
		Text *string `json:"text"`
	}
	if err := json.Unmarshal(raw, &index); err != nil {
		t.Fatal(err)
	}

	if len(index) == 0 {
		t.Error("the index names no picture")
	}

	named := map[string]bool{}
	for _, c := range index {
		named[c.File] = true
		data, err := os.ReadFile(filepath.Join(root, c.File))
		if err != nil {
			t.Fatal(err)
		}

		got, err := Read(data, anyText, unlimitedBudget)
		switch {
		case c.Text == nil && err == nil:
			t.Errorf("%s: Read = %.40q, want an error", c.File, got)
		case c.Text != nil && got != *c.Text:
			t.Errorf("%s: Read = %.40q, %v, want %.40q", c.File, got, err, *c.Text)
		}
	}

	files, err := os.ReadDir(root)
	if err != nil {
		t.Fatal(err)
	}

	for _, f := range files { // also read images without an expected result
		if ext := filepath.Ext(f.Name()); named[f.Name()] || (ext != ".png" && ext != ".jpg" && ext != ".jpeg") {
			continue
		}

		data, err := os.ReadFile(filepath.Join(root, f.Name()))
		if err != nil {
			t.Fatal(err)
		}

		text, err := Read(data, anyText, unlimitedBudget)
		t.Logf("%s: %d characters, %v", f.Name(), len(text), err)
	}
}
