package strictjson

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestReadValue(t *testing.T) {
	for _, text := range []string{
		`null`,
		`true`,
		`"a\"b"`,
		`1.5e3`,
		`-0`,
		`[]`,
		`{}`,
		`[1,[2,{"a":null}],"x"]`,
		`{"b":{"a":[true,false]},"a":12345678901234567890}`,
	} {
		v, err := ReadValue([]byte(" " + text + "\n"))
		if err != nil {
			t.Errorf("ReadValue(%s) = %v", text, err)
			continue
		}

		if got := string(v.AppendTo(nil)); got != text {
			t.Errorf("ReadValue(%s) written again = %s", text, got)
		}
	}
}

func TestReadValueRefuses(t *testing.T) {
	for _, text := range []string{
		``, `{`, `{"a":1,"a":2}`, `{"a":1,"\u0061":2}`, "\"\xff\"", `1 2`, `[1,]`, `{"a"}`, `01`, `nul`, `"\ud800"`,
		strings.Repeat("[", MaxDepth+1) + strings.Repeat("]", MaxDepth+1),
	} {
		if v, err := ReadValue([]byte(text)); err == nil {
			t.Errorf("ReadValue(%.40s) = %+v, want an error", text, v)
		}
	}

	deepest := strings.Repeat("[", MaxDepth) + strings.Repeat("]", MaxDepth)
	if _, err := ReadValue([]byte(deepest)); err != nil {
		t.Errorf("ReadValue of %d levels = %v", MaxDepth, err)
	}
}

func TestMember(t *testing.T) {
	v, err := ReadValue([]byte(`{"a":1,"b":"x"}`))
	if err != nil {
		t.Fatal(err)
	}

	b, ok := v.Member("b")
	if !ok {
		t.Fatal("Member(b): not found")
	}

	if b.Kind != String {
		t.Errorf("Member(b): Kind = %v, want %v", b.Kind, String)
	}

	if b.Text != "x" {
		t.Errorf("Member(b): Text = %q, want \"x\"", b.Text)
	}

	if c, ok := v.Member("c"); ok {
		t.Errorf("Member(c) = %+v, want none", c)
	}

	if x, ok := (&Value{Kind: Array}).Member("a"); ok {
		t.Errorf("Member of an array = %+v, want none", x)
	}
}

func FuzzReadValue(f *testing.F) {
	for _, text := range []string{
		`{"a":[1,2.5,null,{"b":"c"}]}`,
		`-0.0e+1`,
		`"\u0000\ud83d\ude00\/"`,
		`"\ud83d\u0041"`,
		`"\x"`,
		`[1,]`,
		`{"a":1,}`,
		`{,}`,
		`[,1]`,
		`1.`,
		`.1`,
		`1e`,
		`-`,
		`+1`,
		`01`,
		`"`,
		`"\`,
		`"\u12`,
		"\"\x7f\"",
		"\"\t\"",
		`[`,
		`[1`,
		`{"a"`,
		`{"a":`,
		`{"a":1`,
		`tru`,
		`nulls`,
		"\x00",
		"1\x00",
		` `,
		"\ufeff1",
		"\v1",
		`{"a" : [ ] , "b" : { } }`,
		`{"a":1,"a":2}`,
		"\"\xed\xa0\x80\"",
		`"\uD83D\uDE00"`,
		`"\u+123"`,
		strings.Repeat("[", 40),
	} {
		f.Add([]byte(text))
	}

	f.Fuzz(func(t *testing.T, data []byte) {
		if len(data) > 1<<16 {
			return
		}

		v, err := ReadValue(data)
		if valid := json.Valid(data); (err == nil && !valid) || (err != nil && valid && !isStricterThanStdlib(err)) {
			t.Fatalf("ReadValue(%q) = %v, the standard library says that this is JSON: %v", data, err, valid)
		}

		if err != nil {
			return
		}

		text := v.AppendTo(nil)
		again, err := ReadValue(text)
		if err != nil {
			t.Fatalf("ReadValue(%s) = %v", text, err)
		}

		if got := again.AppendTo(nil); string(got) != string(text) {
			t.Fatalf("written again: %s, want %s", got, text)
		}
	})
}

// isStricterThanStdlib reports whether err is of a rule that the standard library does not have.
func isStricterThanStdlib(err error) bool {
	for _, rule := range []string{"duplicate", "UTF-8", "surrogate", "levels"} {
		if strings.Contains(err.Error(), rule) {
			return true
		}
	}

	return false
}
