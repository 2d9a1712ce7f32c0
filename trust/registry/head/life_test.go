package head_test

import (
	"bytes"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
)

func TestSignsOfLifeRoundTrip(t *testing.T) {
	h := first()
	few := []head.Signs{{First: h.Issued - 86400, Latest: h.Issued - 20}, {}, {First: h.Issued, Latest: h.Issued}}
	if got, want := head.EncodeSigns(h.Issued, few), []byte{0x15, 0x80, 0xa3, 0x05, 0, 1, 0}; !bytes.Equal(got, want) { // as on the format's page
		t.Errorf("EncodeSigns() = %x, want %x", got, want)
	}
	for _, signs := range [][]head.Signs{few, slices.Repeat([]head.Signs{{First: 1, Latest: 1}}, list.MaxPromises)} {
		h.SignsOfLife = head.EncodeSigns(h.Issued, signs)
		d := must(head.Read(must(h.Sign(keys()[0]))))
		carried := d.Compact()
		if again := must(head.ReadCompact(carried)); !slices.Equal(again.Signs, signs) || len(carried) > 300+len(h.SignsOfLife) {
			t.Errorf("%d signs in a compact head of %d bytes come back as %d", len(signs), len(carried), len(again.Signs))
		}
	}
}

func TestMalformedSignsOfLife(t *testing.T) {
	for name, signs := range map[string][]byte{
		"no first time":    {1},
		"a cut number":     {1, 0x80},
		"a padded number":  {0x81, 0, 0},
		"before 1970":      {1, 0xff, 0xff, 0xff, 0xff, 0x7f},
		"above 64 bits":    bytes.Repeat([]byte{0xff}, 11),
		"too many of them": make([]byte, list.MaxPromises+1),
	} {
		h := first()
		h.SignsOfLife = signs
		_, err := h.Payload()
		if r, ok := trust.AsRefusal(err); !ok || r.Code != trust.Malformed {
			t.Errorf("%s: Payload() = %v, want malformed", name, err)
		}
	}
}

func FuzzSignsOfLife(f *testing.F) {
	f.Add([]byte{0x15, 0x80, 0xa3, 0x05, 0, 1, 0})
	f.Fuzz(func(t *testing.T, signs []byte) {
		h := first()
		h.SignsOfLife = signs
		raw, err := h.Sign(keys()[0])
		if err != nil {
			return
		}
		for _, s := range must(head.Read(raw)).Signs {
			if s != (head.Signs{}) && (min(s.First, s.Latest) <= 0 || max(s.First, s.Latest) > h.Issued) {
				t.Errorf("a head of %s has the signs %+v", h.Issued, s)
			}
		}
	})
}
