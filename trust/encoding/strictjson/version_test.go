package strictjson_test

import (
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

func FuzzUnmarshalVersion(f *testing.F) {
	type document struct {
		Version int `json:"formatVersion,omitzero"`
	}
	for text, want := range map[string]trust.RefusalCode{
		`{ "formatVersion" : 1 }`:            "",
		`{"formatVersion":2}`:                trust.UnsupportedVersion,
		`{"formatVersion":2,"unknown":null}`: trust.UnsupportedVersion,
		`{"a":[null,1.5,true,"x"],"b":{"formatVersion":1},"formatVersion":2}`: trust.UnsupportedVersion,
		`{"a":{"formatVersion":2},"formatVersion":1}`:                         trust.Malformed,
		`{"formatVersion":1,"formatVersion":2}`:                               trust.Malformed,
		`{"formatVersion":0}`:                                                 trust.Malformed,
		`{"formatVersion":2.0}`:                                               trust.Malformed,
		`{"formatVersion":"2"}`:                                               trust.Malformed,
		`{}`:                                                                  trust.Malformed,
		`[2]`:                                                                 trust.Malformed,
	} {
		var got trust.RefusalCode
		if r, ok := trust.AsRefusal(strictjson.UnmarshalVersioned("x", []byte(text), 1, new(document))); ok {
			got = r.Code
		}

		if got != want {
			f.Errorf("UnmarshalVersioned(%s) = %q, want %q", text, got, want)
		}

		f.Add([]byte(text))
	}

	f.Fuzz(func(t *testing.T, data []byte) {
		var got, want document
		err := strictjson.UnmarshalVersioned("x", data, 1, &got)
		plain := strictjson.Unmarshal(data, &want)
		if (err == nil) != (plain == nil && want.Version == 1) {
			t.Errorf("UnmarshalVersioned(%q) = %v, but Unmarshal gives version %d, %v", data, err, want.Version, plain)
		}
	})
}
