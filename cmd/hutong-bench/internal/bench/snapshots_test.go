package bench

import "testing"

func TestSnapshots(t *testing.T) {
	if _, err := Snapshots(t.Context(), 1); err != nil {
		t.Fatal(err)
	}
}
