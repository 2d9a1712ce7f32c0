package verify

import (
	"reflect"
	"strconv"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/verdict"
)

// maxID is the size limit of a line's id, in bytes.
const maxID = 256

// readLine parses one line of a batch: a JSON object, or a bare credential, which never begins with
// a brace. It returns the line's id, if valid, even with an error.
func readLine(text []byte, defaults verdict.Request) (in verdict.Request, id strictjson.Value, err error) {
	in = defaults
	if len(text) == 0 {
		return verdict.Request{}, id, trust.Refuse(trust.Malformed, "the line is empty")
	}

	if text[0] != '{' {
		in.Credential = string(text)
		return acceptUnlessFile(in, id)
	}

	var buf [8]strictjson.Member
	fields, err := strictjson.ReadFlat(text, buf[:0])
	if err != nil {
		return verdict.Request{}, id, route.Malformed("", err)
	}

	// The id comes first, so that the response to an error in any other field has it.
	hasCredential := false
	for i := range fields {
		m := &fields[i]
		hasCredential = hasCredential || m.Name == "credential"
		if m.Name == "id" {
			id = m.Value
			err = checkID(&m.Value)
			if err != nil {
				return verdict.Request{}, strictjson.Value{}, err
			}
		}
	}

	if !hasCredential {
		return verdict.Request{}, id, trust.Refuse(trust.Malformed, "credential: is missing")
	}

	for i := range fields {
		if in, err = withField(in, &fields[i]); err != nil {
			return verdict.Request{}, id, err
		}
	}

	return acceptUnlessFile(in, id)
}

func checkID(v *strictjson.Value) error {
	if (v.Kind != strictjson.String && v.Kind != strictjson.Number) || len(v.Text) > maxID {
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

// acceptUnlessFile returns what readLine does. A batch takes no files, because each needs its own
// memory quota and slot.
func acceptUnlessFile(in verdict.Request, id strictjson.Value) (verdict.Request, strictjson.Value, error) {
	if formats.IsFile(in.Credential) {
		return verdict.Request{}, id, trust.Refuse(trust.Malformed, "credential: send files to POST /v1/verify")
	}

	return in, id, nil
}

// appendResponse appends one response line with v, or with p if v is nil.
func appendResponse(dst []byte, number uint64, id *strictjson.Value, v *verdict.Verdict, p api.Problem) []byte {
	start := len(dst)
	dst = append(dst, `{"line":`...)
	dst = strconv.AppendUint(dst, number, 10)
	if id.Kind != 0 {
		dst = id.AppendTo(append(dst, `,"id":`...))
	}

	if v != nil {
		encoded, err := strictjson.Marshal(v)
		if err == nil {
			dst = append(dst, `,"verdict":`...)
			dst = append(dst, encoded...)
			return append(dst, "}\n"...)
		}

		p = route.ErrInternal.Problem
	}

	text, err := strictjson.Marshal(p)
	if err != nil {
		return dst[:start] // unreachable: a Problem always encodes
	}

	return append(append(append(dst, `,"error":`...), text...), "}\n"...)
}
