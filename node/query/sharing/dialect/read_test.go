package dialect

import (
	"bytes"
	"encoding/json"
	"reflect"
	"strings"
	"testing"
)

var malformedJSON = []string{
	``, `{`, `{"a":1,}`, `{"a":1]`, `{"a"}`, `{"a":}`, `{1:2}`, `[1,]`, `]`, `{}{}`, `{"a":1,"a":1}`, "\"\xff\"",
	strings.Repeat("[", 33) + strings.Repeat("]", 33),
}

// The reader rejects syntax errors, duplicate members, invalid UTF-8, deep nesting, and more than
// maxValues values.
func TestJSONRejects(t *testing.T) {
	for _, text := range append(malformedJSON, "["+strings.Repeat("0,", maxValues)+"0]") {
		var r Reader
		if r.JSON([]byte(text)) != nil || r.Err == nil {
			t.Errorf("accepted %.40q", text)
		}
	}
}

// FuzzJSON checks that accepted text means the same to the standard library.
func FuzzJSON(f *testing.F) {
	for _, text := range append(malformedJSON, `{"a":[1.0,"示",null,{},[]]}`) {
		f.Add([]byte(text))
	}

	f.Fuzz(func(t *testing.T, text []byte) {
		var r Reader
		got := r.JSON(text)
		if r.Oddities != nil {
			return
		}

		var want any
		d := json.NewDecoder(bytes.NewReader(bytes.TrimSpace(text)))
		d.UseNumber()
		if err := d.Decode(&want); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("got %v, want %v, %v", got, want, err)
		}
	})
}
