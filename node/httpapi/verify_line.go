package httpapi

import (
	"reflect"
	"strconv"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/strictjson"
	"github.com/hutong-project/hutong/trust/verdict"
)

// maxID bounds the id that a caller gives a line, in bytes.
const maxID = 256

// A LineAnswer is one line of the answer to POST /v1/verify/batch. It has a verdict, or says why there is none.
type LineResponse struct {
	Line    uint64           `json:"line"`        // number of the line that it answers, from 1
	ID      LineID           `json:"id,omitzero"` // as the line had it
	Verdict *verdict.Verdict `json:"verdict,omitzero"`
	Error   *Problem         `json:"error,omitzero"`
}

// A LineID is what a caller calls a line: the JSON text of a string or a number, or empty.
type LineID string

// MarshalJSON returns the text.
func (id LineID) MarshalJSON() ([]byte, error) { return []byte(id), nil }

// UnmarshalJSON takes any JSON value as it stands.
func (id *LineID) UnmarshalJSON(text []byte) error {
	*id = LineID(text)
	return nil
}

// readLine reads one line of a batch: an object, or the credential's text alone, which never begins with a brace. asked is
// what the request asks about all of them. id is a string or a number, or nothing; it is told with an error, too.
func readLine(text []byte, defaults verdict.Request) (in verdict.Request, id strictjson.Value, err error) {
	in = defaults
	if len(text) == 0 {
		return verdict.Request{}, id, trust.Refuse(trust.Malformed, "the line is empty")
	}
	if text[0] != '{' {
		in.Credential = string(text)
		return in, id, onlyText(in.Credential)
	}
	var room [8]strictjson.Member
	members, err := strictjson.ReadFlat(text, room[:0])
	if err != nil {
		return verdict.Request{}, id, malformed("", err)
	}
	found := false
	for i := range members {
		m := &members[i]
		found = found || m.Name == "credential"
		if m.Name == "id" {
			if id, err = m.Value, checkID(&m.Value); err != nil {
				return verdict.Request{}, strictjson.Value{}, err
			}
		}
	}
	if !found {
		return verdict.Request{}, id, trust.Refuse(trust.Malformed, "credential: is missing")
	}
	for i := range members {
		if in, err = withField(in, &members[i]); err != nil {
			return verdict.Request{}, id, err
		}
	}
	return in, id, onlyText(in.Credential)
}

func checkID(v *strictjson.Value) error {
	if v.Kind != strictjson.String && v.Kind != strictjson.Number || len(v.Text) > maxID {
		return trust.Refuse(trust.Malformed, "id: want a string or a number of at most %d bytes", maxID)
	}
	return nil
}

// withField returns in with one JSON field of a line applied. The error does not repeat the field.
func withField(in verdict.Request, m *strictjson.Member) (verdict.Request, error) {
	switch {
	case m.Name == "id":
		return in, nil
	case m.Name == "credential" && m.Value.Kind == strictjson.String:
		in.Credential = m.Value.Text
		return in, nil
	case m.Name == "credential":
		return in, trust.Refuse(trust.Malformed, "credential: wrong JSON type")
	}
	p, err := lineParameters.find(m.Name)
	if err != nil {
		return in, err
	}
	want := strictjson.String
	if p.kind == reflect.Bool {
		want = strictjson.Boolean
	}
	if m.Value.Kind != want {
		return in, trust.Refuse(trust.Malformed, "%s: wrong JSON type", p.name)
	}
	return p.set(in, m.Value.Text)
}

// onlyText refuses files: they take their room and their time one by one.
func onlyText(credential string) error {
	if formats.IsFile(credential) {
		return trust.Refuse(trust.Malformed, "credential: a file is asked about with POST /v1/verify")
	}
	return nil
}

// appendAnswer appends one line of the answer: a verdict, or the problem where that is none.
func appendAnswer(dst []byte, number uint64, id *strictjson.Value, v *verdict.Verdict, p Problem) []byte {
	start := len(dst)
	dst = append(dst, `{"line":`...)
	dst = strconv.AppendUint(dst, number, 10)
	if id.Kind != 0 {
		dst = id.AppendTo(append(dst, `,"id":`...))
	}
	if v != nil {
		out, err := appendVerdict(append(dst, `,"verdict":`...), v)
		if err == nil {
			return append(out, "}\n"...)
		}
		p = errInternal.Problem
	}
	text, err := strictjson.Marshal(p)
	if err != nil {
		return dst[:start] // plain texts of this package always have a form
	}
	return append(append(append(dst, `,"error":`...), text...), "}\n"...)
}
