package state

import (
	"bytes"
	"testing"

	"github.com/hutong-project/hutong/trust/registry/list"
)

func TestCompressedList(t *testing.T) {
	raw := []byte(`{"payload":"` + string(bytes.Repeat([]byte("TUlJQg"), 1<<14)) + `"}`)
	compressed := CompressList(raw)
	if len(compressed) >= len(raw)/2 {
		t.Errorf("CompressList(%d bytes) = %d bytes, want less than half", len(raw), len(compressed))
	}

	if again, err := DecompressList(compressed); err != nil || !bytes.Equal(again, raw) {
		t.Errorf("DecompressList(CompressList(l)) = %d bytes, %v, want l", len(again), err)
	}

	if again, err := DecompressList(raw); err != nil || !bytes.Equal(again, raw) {
		t.Errorf("DecompressList of a list as carried = %d bytes, %v, want it as it is", len(again), err)
	}

	for name, bad := range map[string][]byte{
		"cut off":                       compressed[:len(compressed)-1],
		"its beginning":                 compressed[:4],
		"more than once":                append(bytes.Clone(compressed), zstdMagic...),
		"a larger list than any may be": CompressList(make([]byte, list.MaxBytes+1)),
		"two that are too large together": append(
			CompressList(make([]byte, list.MaxBytes)),
			CompressList(make([]byte, 1))...,
		),
	} {
		t.Run(name, func(t *testing.T) {
			if again, err := DecompressList(bad); err == nil {
				t.Errorf("DecompressList() = %d bytes, want an error", len(again))
			}
		})
	}
}
