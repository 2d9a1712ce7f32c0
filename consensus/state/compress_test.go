package state

import (
	"bytes"
	"testing"

	"github.com/hutong-project/hutong/trust/list"
)

func TestPackedList(t *testing.T) {
	raw := []byte(`{"payload":"` + string(bytes.Repeat([]byte("TUlJQg"), 1<<14)) + `"}`)
	packed := CompressList(raw)
	if len(packed) >= len(raw)/2 {
		t.Errorf("PackList(%d bytes) = %d bytes, want less than half", len(raw), len(packed))
	}
	if again, err := DecompressList(packed); err != nil || !bytes.Equal(again, raw) {
		t.Errorf("UnpackList(PackList(l)) = %d bytes, %v, want l", len(again), err)
	}
	if again, err := DecompressList(raw); err != nil || !bytes.Equal(again, raw) {
		t.Errorf("UnpackList of a list as carried = %d bytes, %v, want it as it is", len(again), err)
	}
	for name, bad := range map[string][]byte{
		"cut off":                         packed[:len(packed)-1],
		"its beginning":                   packed[:4],
		"more than once":                  append(bytes.Clone(packed), zstdMagic...),
		"a larger list than any may be":   CompressList(make([]byte, list.MaxBytes+1)),
		"two that are too large together": append(CompressList(make([]byte, list.MaxBytes)), CompressList(make([]byte, 1))...),
	} {
		if again, err := DecompressList(bad); err == nil {
			t.Errorf("%s: UnpackList() = %d bytes, want an error", name, len(again))
		}
	}
}
