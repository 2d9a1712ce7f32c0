package bundle_test

import (
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/offline/bundle"
)

func TestRead(t *testing.T) {
	good := bundle.Line{Update: &bundle.Update{Province: "310000", Head: []byte{1}, List: []byte{2}, Leaves: [][]byte{{3}}, Last: true}}
	raw, err := good.Marshal()
	if err != nil {
		t.Fatal(err)
	}
	l, err := bundle.Read(raw)
	if err != nil || l.Update == nil || len(l.Update.Leaves) != 1 || !l.Update.Last {
		t.Errorf("Read(Marshal()) = %+v, %v, want the update", l, err)
	}
	for name, test := range map[string]struct {
		line string
		want trust.RefusalCode
	}{
		"nothing":       {`{}`, trust.Malformed},
		"no JSON":       {`x`, trust.Malformed},
		"unknown field": {`{"x":1}`, trust.Malformed},
		"two members":   {`{"nationalList":"AQ==","header":{"formatVersion":1,"province":"310000","exported":"2026-11-22T08:00:00Z"}}`, trust.Malformed},
		"newer version": {`{"header":{"formatVersion":2,"province":"310000","exported":"2026-11-22T08:00:00Z"}}`, trust.Malformed},
		"too long":      {string(make([]byte, bundle.MaxLineBytes+1)), trust.TooLarge},
	} {
		_, err := bundle.Read([]byte(test.line))
		if r, ok := trust.AsRefusal(err); !ok || r.Code != test.want {
			t.Errorf("Read(%s) = %v, want %s", name, err, test.want)
		}
	}
}

func FuzzRead(f *testing.F) {
	f.Add([]byte(`{"nationalList":"AQ=="}`))
	f.Fuzz(func(t *testing.T, raw []byte) {
		if l, err := bundle.Read(raw); err == nil {
			if _, err := l.Marshal(); err != nil {
				t.Errorf("Marshal(Read(%q)) = %v, want no error", raw, err)
			}
		}
	})
}
