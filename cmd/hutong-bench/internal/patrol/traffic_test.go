package patrol

import (
	"path/filepath"
	"testing"

	"github.com/hutong-project/hutong/trust/offline/pack"
)

func TestUpdateHasOnlyTheNewSubjects(t *testing.T) {
	o := Options{Provinces: 2, Anchors: 3, Revocations: 2000, Changes: 5, Progress: func(string) {}}
	got, err := measureTraffic(t.Context(), o, filepath.Join(t.TempDir(), "node"))
	if err != nil {
		t.Fatal(err)
	}
	_, _, arrived, err := pack.Receive(got.answers[len(got.answers)-1])
	size := 0
	for _, part := range arrived {
		size += len(part)
	}
	if err != nil || len(arrived) != o.Provinces || size > o.Provinces*(8*o.Changes+40) {
		t.Errorf("the update has %d parts of %d bytes: %v; want one for each province, with 8 bytes a subject", len(arrived), size, err)
	}
}
