package state

import "testing"

func TestAttributionOfEvent(t *testing.T) {
	attributions := Attributions{
		{EventCount: 2, Submitter: Submitter{Name: "li"}},
		{EventCount: 1},
		{EventCount: 1, Submitter: Submitter{Name: "wang"}},
	}
	for index, want := range []string{"li", "li", "", "wang", ""} {
		if got := attributions.OfEvent(uint32(index)).Submitter.Name; got != want {
			t.Errorf("OfEvent(%d) names %q, want %q", index, got, want)
		}
	}
}
