package bundle_test

import (
	"os"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/offline/bundle"
)

func TestFormatPage(t *testing.T) {
	page, err := os.ReadFile("../../../docs/formats/export.md")
	if err != nil {
		t.Fatal(err)
	}
	_, after, _ := strings.Cut(string(page), "```jsonl example\n")
	inner, _, closed := strings.Cut(after, "\n```")
	lines := strings.Split(inner, "\n")
	if !closed || len(lines) < 2 {
		t.Fatalf("the page's example has %d lines, want a header and an end", len(lines))
	}
	for i, line := range lines {
		l, err := bundle.Read([]byte(line))
		if err != nil {
			t.Fatalf("Read(line %d) = %v, want no error", i+1, err)
		}
		if raw, err := l.Marshal(); err != nil || string(raw) != line {
			t.Errorf("Marshal(line %d) = %s, %v, want the page's line", i+1, raw, err)
		}
		if i == 0 && l.Header == nil || i == len(lines)-1 && (l.End == nil || l.End.Lines != i) {
			t.Errorf("line %d = %s, want a header first and at last an end that counts the lines", i+1, line)
		}
	}
}
