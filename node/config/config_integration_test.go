//go:build integration

package config

import (
	"strings"
	"testing"
)

// The example and a generated configuration are rejected wherever they are truncated.
func TestCutOffFile(t *testing.T) {
	cfg, err := Parse([]byte(exampleNodeYAML(t)))
	if err != nil {
		t.Fatal(err)
	}

	generated, err := cfg.Render()
	if err == nil {
		_, err = Parse(generated)
	}

	if err != nil {
		t.Fatal(err)
	}

	for _, text := range []string{exampleNodeYAML(t), string(generated)} {
		for end := range strings.LastIndex(text, cfg.NationalPin) + len(cfg.NationalPin) {
			if line := text[strings.LastIndex(text[:end], "\n")+1 : end]; strings.Contains(line, "# ") {
				continue // all cuts within one comment are alike
			}

			if _, err := Parse([]byte(text[:end])); err == nil {
				t.Fatalf("Parse(the first %d of %d bytes) = nil, want an error", end, len(text))
			}
		}

		if _, rest, _ := strings.Cut(text, "\nnationalPin:"); strings.Count(rest, "\n") > 1 {
			t.Errorf("nationalPin is followed by %q, want it last", rest)
		}
	}
}
