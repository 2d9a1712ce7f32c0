package phrase

import (
	"encoding/json"
	"testing"
)

func TestTextMarshalsAsItsEnglishForm(t *testing.T) {
	got, err := json.Marshal([]Text{
		{},
		Word("100%"),
		Join(),
		Join(New("head %d", 4), New("of %s", Word("a")), New("%s", Message("b"))),
	})
	if want := `["","100%","","head 4, of a, b"]`; err != nil || string(got) != want {
		t.Errorf("Marshal() = %s, %v, want %s", got, err, want)
	}
}
