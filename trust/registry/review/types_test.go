package review

import (
	"testing"

	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/national"
)

func TestLabelTypes(t *testing.T) {
	const code = "11990000000000001G001"
	types := national.Catalogue{{Code: code, NameZH: "示例证"}, {Code: "test", NameZH: "检测证明"}}
	lines := []phrase.Text{phrase.New("anchor %s %s", "test", phrase.New("types %s", code+" other"))}
	before := lines[0].String()
	got := LabelTypes(types, lines)[0].String()
	want := "anchor test types 示例证 (" + code + ") other"
	if got != want {
		t.Errorf("LabelTypes() = %q, want %q", got, want)
	}

	if lines[0].String() != before {
		t.Errorf("LabelTypes() changed its argument from %q to %q", before, lines[0])
	}
}
