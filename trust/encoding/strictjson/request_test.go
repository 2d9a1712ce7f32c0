package strictjson_test

import (
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

func TestOnlyRequestsTakeLocalTimes(t *testing.T) {
	text := []byte(`{"formatVersion":1,"at":["1970-01-01T08:00:07.9+08:00"]}`)
	var got struct {
		Version int           `json:"formatVersion"`
		At      []*trust.Time `json:"at"`
	}

	if err := strictjson.UnmarshalRequest(text, &got); err != nil || *got.At[0] != 7 {
		t.Errorf("UnmarshalRequest(%s) = %v, %v, want the seventh second", text, got, err)
	}

	for name, err := range map[string]error{
		"Unmarshal":           strictjson.Unmarshal(text, &got),
		"UnmarshalVersioned":  strictjson.UnmarshalVersioned("list", text, 1, &got),
		"UnmarshalCoreFormat": strictjson.UnmarshalCoreFormat("list", text, 1, &got),
	} {
		if err == nil {
			t.Errorf("%s(%s) succeeds, want an error", name, text)
		}
	}
}
