package strictjson_test

import (
	"reflect"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

type peer struct {
	Address string `json:"address"`
	Note    string `json:"note,omitzero"`
}

type list struct {
	Base
	Name      string             `json:"name"`
	Sequence  uint64             `json:"sequence"`
	Current   bool               `json:"current"`
	Issued    trust.Time         `json:"issued"`
	Previous  *trust.Digest      `json:"previous,omitempty"`
	Data      []byte             `json:"data"`
	Provinces []province         `json:"provinces"`
	Peers     map[string]peer    `json:"peers,omitempty"`
	Codes     []trust.Province   `json:"codes,omitempty"`
	Contact   *peer              `json:"contact,omitzero"`
	Matrix    [2][]int           `json:"matrix,omitzero"`
	Extra     rawJSON            `json:"extra,omitzero"`
	Any       rawJSON            `json:"any,omitzero"`
	Nested    map[string][]*peer `json:"nested,omitempty"`
	Self      *list              `json:"self,omitzero"`
	Untagged  string             `json:",omitzero"`
	Ignored   string             `json:"-"`
	Byte      uint8              `json:"byte,omitzero"`
	hidden    int
}

// A rawJSON value is arbitrary unparsed JSON.
type rawJSON string

func (r rawJSON) MarshalJSON() ([]byte, error) { return []byte(r), nil }

func (r *rawJSON) UnmarshalJSON(b []byte) error {
	*r = rawJSON(b)
	return nil
}

// Base is embedded, so its fields belong to the outer object.
type Base struct {
	Version int `json:"version"`
}

type province struct {
	Code trust.Province `json:"code"`
	Name string         `json:"name"`
}

// validJSON returns a list with all required fields, followed by more.
func validJSON(more string) string {
	return `{"version":1,"name":"n","sequence":0,"current":false,"issued":"2026-11-22T08:00:00Z","data":"","provinces":[]` +
		more + `}`
}

// validJSON appends its argument to an object with all required fields of a list.
func TestUnmarshalAccepts(t *testing.T) {
	for _, c := range []struct{ name, text string }{
		{"minimal", validJSON(``)},
		{"white space around and inside", " \t\r\n" + strings.Replace(validJSON(``), ":", " : ", 1) + "\n"},
		{
			"members in another order",
			`{"provinces":[{"name":"上海","code":"310000"}],"data":"AA==","issued":"2026-11-22T08:00:00Z","current":true,"sequence":9007199254740991,"name":"\u4e0a","version":1}`,
		},
		{
			"maps, lists, pointers",
			validJSON(
				`,"peers":{"a":{"address":"x"},"b":{"address":"","note":"n"}},"codes":["310000","820000"],"contact":{"address":""},"matrix":[[],[1,2]],"nested":{"x":[{"address":"y"}]}`),
		},
		{"free values", validJSON(`,"extra":{"a":[1,"x",true,{}]},"any":{"b":[0]}`)},
		{"digest", validJSON(`,"previous":"` + strings.Repeat("ab", 32) + `"`)},
		{"untagged", validJSON(`,"Untagged":"x"`)},
		{"itself inside", validJSON(`,"self":` + validJSON(`,"self":`+validJSON(``)) + ``)},
		{"32 levels", validJSON(`,"any":` + strings.Repeat("[", 31) + strings.Repeat("]", 31))},
	} {
		var l list
		if err := strictjson.Unmarshal([]byte(c.text), &l); err != nil {
			t.Errorf("Unmarshal(%s) = %v, want no error", c.name, err)
		}
	}
}

// Each error names the fault, and the target stays unchanged. validJSON appends its argument to an
// object with the required fields: version, name ("n"), sequence, current, issued, data and
// provinces ([]).
func TestUnmarshalRefuses(t *testing.T) {
	self := `"self":` + validJSON(``)
	for _, c := range []struct{ name, text, want string }{
		// The text as a whole.
		{"empty", ``, "no value"},
		{"white space only", " \n", "no value"},
		{"cut", `{"version":1`, "byte"},
		{"cut inside a list", `{"provinces":[`, "byte"},
		{"text after", validJSON(``) + "x", "text after the end"},
		{"second value", validJSON(``) + validJSON(``), "text after the end"},
		{"comma at the end", `{"version":1,}`, "byte"},
		{"comment", "/* c */" + validJSON(``), "byte"},
		{"byte order mark", "\ufeff" + validJSON(``), "byte"},
		{"single quotes", `{'version':1}`, "byte"},
		{"bare word", `valid`, "byte"},
		{"list instead of object", `[]`, "value: got a list, expected an object"},
		{"string instead of object", `"x"`, "value: got a string, expected an object"},
		{"null as a whole", `null`, "value: must not be null"},
		// Fields.
		{"unknown", validJSON(`,"extension":1`), "extension: unknown field"},
		{"unknown in a list", validJSON(`,"contact":{"address":"","port":1}`), "contact.port: unknown field"},
		{"other letter case", strings.Replace(validJSON(``), `"sequence"`, `"Sequence"`, 1), "Sequence: unknown field"},
		{"both letter cases", validJSON(`,"Sequence":5`), "Sequence: unknown field"},
		{"ignored field", validJSON(`,"Ignored":"x"`), "Ignored: unknown field"},
		{"unexported field", validJSON(`,"hidden":1`), "hidden: unknown field"},
		{"Go name of a tagged field", validJSON(`,"Name":"x"`), "Name: unknown field"},
		{"embedded struct by its name", validJSON(`,"Base":{"version":1}`), "Base: unknown field"},
		{"twice", validJSON(`,"name":"m"`), `name: duplicate`},
		{"twice by an escape", validJSON(`,"\u006eame":"m"`), `name: duplicate`},
		{"twice in a map", validJSON(`,"peers":{"a":{"address":"x"},"a":{"address":"x"}}`), `peers.a: duplicate`},
		{"twice in a free value", validJSON(`,"any":{"a":1,"a":1}`), `any.a: duplicate`},
		{"twice in raw text", validJSON(`,"extra":{"a":1,"a":1}`), `extra.a: duplicate`},
		{"missing", strings.Replace(validJSON(``), `"sequence":0,`, ``, 1), "sequence: missing"},
		{"missing list", strings.Replace(validJSON(``), `,"provinces":[]`, ``, 1), "provinces: missing"},
		{"missing of the embedded", strings.Replace(validJSON(``), `"version":1,`, ``, 1), "version: missing"},
		{
			"missing in a list",
			strings.Replace(validJSON(``), `[]`, `[{"code":"310000","name":"a"},{"name":"b"}]`, 1),
			"provinces[1].code: missing",
		},
		{"missing in a map", validJSON(`,"peers":{"a":{"note":"x"}}`), "peers.a.address: missing"},
		{
			"missing in a map of lists",
			validJSON(`,"nested":{"a":[{"address":"x"},{}]}`),
			"nested.a[1].address: missing",
		},
		{"missing behind a pointer", validJSON(`,"contact":{}`), "contact.address: missing"},
		{"missing deep inside", validJSON(`,` + strings.Replace(self, `"name":"n",`, ``, 1)), "self.name: missing"},
		{"empty object", `{}`, "version: missing"},
		// null.
		{
			"null number",
			strings.Replace(validJSON(``), `"sequence":0`, `"sequence":null`, 1),
			"sequence: must not be null",
		},
		{"null list", strings.Replace(validJSON(``), `[]`, `null`, 1), "provinces: must not be null"},
		{"null pointer", validJSON(`,"contact":null`), "contact: must not be null"},
		{"null in a list", strings.Replace(validJSON(``), `[]`, `[null]`, 1), "provinces[0]: must not be null"},
		{"null in a free value", validJSON(`,"any":[null]`), "any[0]: must not be null"},
		{"null in raw text", validJSON(`,"extra":{"a":null}`), "extra.a: must not be null"},
		{"null text", strings.Replace(validJSON(``), `"2026-11-22T08:00:00Z"`, `null`, 1), "issued: must not be null"},
		// Numbers.
		{"2^53", jsonWithSequence(`9007199254740992`), "sequence: must be an integer"},
		{"2^64", jsonWithSequence(`18446744073709551616`), "sequence: must be an integer"},
		{"negative", jsonWithSequence(`-1`), "sequence: must be an integer"},
		{"minus zero", jsonWithSequence(`-0`), "sequence: must be an integer"},
		{"fraction", jsonWithSequence(`1.0`), "sequence: must be an integer"},
		{"exponent", jsonWithSequence(`1e3`), "sequence: must be an integer"},
		{"leading zero", jsonWithSequence(`01`), "byte"},
		{"plus", jsonWithSequence(`+1`), "byte"},
		{"hexadecimal", jsonWithSequence(`0x1`), "byte"},
		{"fraction in a free value", validJSON(`,"any":[0.5]`), "any[0]: must be an integer"},
		{"fraction in raw text", validJSON(`,"extra":1.5`), "extra: must be an integer"},
		{"out of the Go type", validJSON(`,"byte":256`), "byte: "},
		{"number as a string", jsonWithSequence(`"1"`), "sequence: "},
		// Types.
		{"number for a string", strings.Replace(validJSON(``), `"n"`, `1`, 1), "name: got a number, expected a string"},
		{"boolean for a number", jsonWithSequence(`true`), "sequence: got a boolean, expected a number"},
		{
			"object for a list",
			strings.Replace(validJSON(``), `[]`, `{}`, 1),
			"provinces: got an object, expected a list",
		},
		{"list for a string", strings.Replace(validJSON(``), `"n"`, `["n"]`, 1), "name: got a list, expected a string"},
		{"list for an object", validJSON(`,"contact":[]`), "contact: got a list, expected an object"},
		{"number for an object", validJSON(`,"contact":1`), "contact: got a number, expected an object"},
		{
			"boolean for a list",
			strings.Replace(validJSON(``), `[]`, `true`, 1),
			"provinces: got a boolean, expected a list",
		},
		{
			"object for a text",
			strings.Replace(validJSON(``), `"2026-11-22T08:00:00Z"`, `{}`, 1),
			"issued: got an object",
		},
		{"number for a text", strings.Replace(validJSON(``), `"2026-11-22T08:00:00Z"`, `1`, 1), "issued: "},
		{
			"text that its type refuses",
			strings.Replace(validJSON(``), `08:00:00Z`, `08:00:00+00:00`, 1),
			"issued: invalid time",
		},
		{"array of another length", validJSON(`,"matrix":[[]]`), "matrix"},
		// Bytes.
		{"base64 without padding", jsonWithData(`AA`), "data: must be canonical"},
		{"base64 with unused bits", jsonWithData(`AB==`), "data: must be canonical"},
		{"base64 of URLs", jsonWithData(`__8=`), "data: must be canonical"},
		{"base64 with a line break", jsonWithData(`AA\n==`), "data: unexpected line break"},
		{"base64 with a space", jsonWithData(`A A=`), "data: must be canonical"},
		{
			"list of numbers for bytes",
			strings.Replace(validJSON(``), `"data":""`, `"data":[0]`, 1),
			"data: got a list, expected a base64 string",
		},
		// Text and depth.
		{"bad UTF-8", strings.Replace(validJSON(``), `"n"`, "\"\xff\"", 1), "UTF-8"},
		{"incomplete surrogate pair", strings.Replace(validJSON(``), `"n"`, `"\ud800"`, 1), "surrogate"},
		{"control character", strings.Replace(validJSON(``), `"n"`, "\"\x01\"", 1), "byte"},
		{"bad UTF-8 in a name", validJSON(",\"\xff\":1"), "UTF-8"},
		{
			"33 levels",
			validJSON(`,"any":` + strings.Repeat("[", 32) + strings.Repeat("]", 32)),
			"nesting exceeds 32 levels",
		},
		{"33 levels of a type", nestedJSON(33), "nesting exceeds 32 levels"},
		{"a million brackets", strings.Repeat("[", 1_000_000), "expected an object"},
		{
			"a million brackets in a free value",
			validJSON(`,"any":` + strings.Repeat("[", 1_000_000)),
			"nesting exceeds 32 levels",
		},
	} {
		before := list{Name: "before", hidden: 7}
		l := before
		err := strictjson.Unmarshal([]byte(c.text), &l)
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("Unmarshal(%s) = %v, want an error with %q", c.name, err, c.want)
		}

		if !reflect.DeepEqual(l, before) {
			t.Errorf("Unmarshal(%s) changed the value: %+v", c.name, l)
		}
	}
}

func jsonWithSequence(text string) string {
	return strings.Replace(validJSON(``), `"sequence":0`, `"sequence":`+text, 1)
}

func jsonWithData(text string) string {
	return strings.Replace(validJSON(``), `"data":""`, `"data":"`+text+`"`, 1)
}

// nestedJSON nests lists in lists by their type.
func nestedJSON(levels int) string {
	text := validJSON(``)
	for range levels - 1 {
		text = validJSON(`,"self":` + text)
	}

	return text
}

// Unmarshal keeps nothing of the target's old value.
func TestUnmarshalReplaces(t *testing.T) {
	l := list{
		Untagged:  "old",
		Peers:     map[string]peer{"old": {}},
		Provinces: []province{{Name: "old"}},
		Contact:   &peer{Note: "old"},
	}
	if err := strictjson.Unmarshal([]byte(validJSON(`,"contact":{"address":"new"}`)), &l); err != nil {
		t.Fatal(err)
	}

	if l.Untagged != "" {
		t.Errorf("Untagged = %q, want \"\"", l.Untagged)
	}

	if l.Peers != nil {
		t.Errorf("Peers = %v, want nil", l.Peers)
	}

	if len(l.Provinces) != 0 {
		t.Errorf("len(Provinces) = %v, want 0", len(l.Provinces))
	}

	if l.Contact.Note != "" {
		t.Errorf("Contact.Note = %q, want \"\"", l.Contact.Note)
	}
}

func TestUnmarshalRequiresANonNilPointer(t *testing.T) {
	var none *list
	for _, v := range []any{nil, list{}, none, 1} {
		if err := strictjson.Unmarshal([]byte(`{}`), v); err == nil {
			t.Errorf("Unmarshal into %T = no error, want one", v)
		}
	}

	var numbers []int
	if err := strictjson.Unmarshal([]byte(`[1,2]`), &numbers); err != nil || len(numbers) != 2 {
		t.Errorf("Unmarshal([1,2]) = %v, %v", numbers, err)
	}

	err := strictjson.Unmarshal([]byte(`[1,-2]`), &numbers)
	if err == nil || !strings.Contains(err.Error(), "[1]: must be an integer") {
		t.Errorf("Unmarshal([1,-2]) = %v, want an error at [1]", err)
	}
}

// TestErrorsAreShort feeds names that would fill a log.
func TestErrorsAreShort(t *testing.T) {
	long := strings.Repeat("x", 100_000)
	text := validJSON(
		`,"any":` + strings.Repeat(`{"`+strings.Repeat("y", 60)+`":`, 20) + `{"` + long + `":null}` +
			strings.Repeat(`}`, 20),
	)
	for _, text := range []string{
		text,
		validJSON(`,"` + long + `":1`),
		validJSON(`,"any":{"` + long + `":1,"` + long + `":1}`),
	} {
		err := strictjson.Unmarshal([]byte(text), new(list))
		if err == nil {
			t.Error("Unmarshal with a long name returned no error")
		} else if len(err.Error()) > 500 {
			t.Errorf("Unmarshal with a long name: error of %d bytes, want 1 to 500", len(err.Error()))
		}
	}
}

func TestMarshal(t *testing.T) {
	for _, c := range []struct {
		name string
		v    any
		want string
	}{
		{"nil slice", []int(nil), `[]`},
		{"nil slices in a struct", struct {
			A []string `json:"a"`
			B []byte   `json:"b"`
		}{}, `{"a":[],"b":""}`},
		{"map keys sorted", map[string]int{"b": 1, "a": 2, "C": 3}, `{"C":3,"a":2,"b":1}`},
		{"no HTML escapes", "<&>\u2028", "\"<&>\u2028\""},
		{"text types", struct {
			T trust.Time     `json:"t"`
			P trust.Province `json:"p"`
		}{0, "820000"}, `{"t":"1970-01-01T00:00:00Z","p":"820000"}`},
		{"omitted", peer{Address: "x"}, `{"address":"x"}`},
	} {
		got, err := strictjson.Marshal(c.v)
		if err != nil || string(got) != c.want {
			t.Errorf("Marshal(%s) = %s, %v, want %s", c.name, got, err, c.want)
		}
	}

	if got, err := strictjson.Marshal("\xff"); err == nil {
		t.Errorf("Marshal(bad UTF-8) = %s, want an error", got)
	}
}

func TestRoundTrip(t *testing.T) {
	digest := trust.Digest{1, 2}
	want := list{
		Base:      Base{Version: 1},
		Name:      "上海 \"<>\\",
		Sequence:  strictjson.MaxInteger,
		Current:   true,
		Issued:    1_795_334_400,
		Previous:  &digest,
		Data:      []byte{0, 255},
		Provinces: []province{{"310000", "上海"}},
		Peers:     map[string]peer{"b": {"x", "y"}, "a": {}},
		Codes:     []trust.Province{"820000"},
		Contact:   &peer{},
		Matrix:    [2][]int{{1}, {}},
		Byte:      255,
	}
	data, err := strictjson.Marshal(want)
	if err != nil {
		t.Fatal(err)
	}

	var got list
	if err := strictjson.Unmarshal(data, &got); err != nil {
		t.Fatal(err)
	}

	if !reflect.DeepEqual(got, want) {
		t.Errorf("Unmarshal(Marshal) = %+v, want %+v", got, want)
	}

	for range 20 {
		if again, err := strictjson.Marshal(got); err != nil || string(again) != string(data) {
			t.Fatalf("Marshal again = %s, %v, want %s", again, err, data)
		}
	}
}

func FuzzUnmarshal(f *testing.F) {
	for _, text := range []string{
		validJSON(``),
		validJSON(`,"peers":{"a":{"address":"x"}},"any":[{"a":1}]`),
		`null`,
		`{"version":1e5}`,
		nestedJSON(4),
		jsonWithData(`AB==`),
		validJSON(`,"matrix":[[1],[2]],"extra":[]`),
		jsonWithSequence(`9007199254740992`),
		validJSON(`,"\u006eame":"m"`),
	} {
		f.Add([]byte(text))
	}

	f.Fuzz(func(t *testing.T, data []byte) {
		var l, response list
		err := strictjson.UnmarshalResponse(data, &response)
		if strictjson.Unmarshal(data, &l) != nil {
			return
		}

		if err != nil || !reflect.DeepEqual(response, l) {
			t.Errorf("UnmarshalResponse(%q) = %+v, %v, want %+v", data, response, err, l)
		}

		// Accepted input must round-trip.
		again, err := strictjson.Marshal(l)
		if err != nil {
			t.Fatalf("Marshal after Unmarshal(%q) = %v", data, err)
		}

		var m list
		if err := strictjson.Unmarshal(again, &m); err != nil {
			t.Fatalf("Unmarshal(%q) = %v, but it was written after %q was read", again, err, data)
		}

		if third, err := strictjson.Marshal(m); err != nil || string(third) != string(again) {
			t.Errorf("Marshal = %q, %v, want %q", third, err, again)
		}
	})
}

func BenchmarkUnmarshal(b *testing.B) {
	text := []byte(strings.Replace(validJSON(``), `[]`,
		`[`+strings.Repeat(`{"code":"310000","name":"上海"},`, 999)+`{"code":"310000","name":"上海"}]`, 1))
	b.SetBytes(int64(len(text)))
	for b.Loop() {
		if err := strictjson.Unmarshal(text, new(list)); err != nil {
			b.Fatal(err)
		}
	}
}
