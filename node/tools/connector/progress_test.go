package connector

import (
	"slices"
	"testing"
)

// Of the five licences a to e, two are suspended. Progress is reported as 1 of 2 and 2 of 2.
func TestProgressCountsChangedRows(t *testing.T) {
	var got [][2]uint64
	n := newOfflineConnector(t)
	n.syncRows(nil, "abcde,valid")
	n.cfg.Progress.OnSend = func(done, total uint64) { got = append(got, [2]uint64{done, total}) }
	n.syncRows(nil, "abc,valid de,suspended")

	if want := [][2]uint64{{1, 2}, {2, 2}}; !slices.Equal(got, want) {
		t.Errorf("progress = %v, want %v", got, want)
	}
}
