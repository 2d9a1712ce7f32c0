package strictjson

import (
	"reflect"
	"testing"
)

// ReadFlatObject and ReadValue agree on every input.
func FuzzReadFlat(f *testing.F) {
	for _, text := range []string{
		`{"id":7,"credential":"HT1:ABC $%*+-./:","disclose":true}`,
		`{"id": "a", "b": false}`,
		`{"a":1,"a":1}`,
		`{"a":01}`,
		`{"a":-1}`,
		`{"a":1.5}`,
		`{"a":1e3}`,
		`{"a":"\u0041"}`,
		`{"a":"é"}`,
		`{"a":null}`,
		`{"a":{}}`,
		`{"a":[1]}`,
		`{}`,
		`{"a":1,}`,
		`{"a":1}}`,
		`{"a":1} `,
		` {"a":1}`,
		`{"a":1`,
		`{"a"`,
		`{"a":`,
		`{"a":truex}`,
		`{"a":true`,
		`[1]`,
		`7`,
		``,
		`{`,
		`{"a":""}`,
		"{\"a\":\"\x7f\"}",
		"{\"a\":\"\t\"}",
		`{"a":1,  "b":2}`,
		`{ "a":1}`,
		`{"a" :1}`,
		`{"a":0}`,
	} {
		f.Add([]byte(text))
	}

	f.Fuzz(func(t *testing.T, text []byte) {
		before := []Member{{Name: "a"}}
		got, err := ReadFlatObject(text, before)
		v, want := ReadValue(text)
		if (err == nil) != (want == nil && v.Kind == Object) {
			t.Fatalf("ReadFlatObject(%q) = %v, ReadValue = %v %q", text, err, want, v.Kind)
		}

		if err != nil {
			if len(got) != 1 {
				t.Errorf("ReadFlatObject(%q) returned members with an error", text)
			}

			return
		}

		if !reflect.DeepEqual(got[1:], append([]Member{}, v.Members...)) {
			t.Errorf("ReadFlatObject(%q) = %v, ReadValue has %v", text, got[1:], v.Members)
		}
	})
}

func TestItemSpansLocatesItemsOfATopLevelArray(t *testing.T) {
	text := `{"other":[1], "\u0061ll": [ {"all":["]"]} ,"x",[] ],"last":{}}`
	spans, err := ItemSpans([]byte(text), "all")
	var got []string
	for _, s := range spans {
		got = append(got, text[s.Start:s.End])
	}

	if want := []string{`{"all":["]"]}`, `"x"`, `[]`}; err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("ItemSpans = %q, %v, want %q", got, err, want)
	}
}
