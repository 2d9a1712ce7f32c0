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

// maxLineIDBytes is the size limit of a line's id, in bytes.
const maxLineIDBytes = 256

// parseLine parses one line of a batch: a JSON object, or a bare credential, which never begins
// with a brace. It returns the line's id, if valid, even with an error.
func parseLine(text []byte, defaults verdict.Request) (req verdict.Request, id strictjson.Value, err error) {
	req = defaults
	if len(text) == 0 {
		return verdict.Request{}, id, trust.Refuse(trust.Malformed, "the line is empty")
	}

	if text[0] != '{' {
		req.Credential = string(text)
		return acceptUnlessFile(req, id)
	}

	var buf [8]strictjson.Member
	fields, err := strictjson.ReadFlatObject(text, buf[:0])
	if err != nil {
		return verdict.Request{}, id, route.Malformed("", err)
	}

	// Read the id first, so that the response includes it even if another field is invalid.
	hasCredential := false
	for i := range fields {
		m := &fields[i]
		hasCredential = hasCredential || m.Name == "credential"
		if m.Name == "id" {
			id = m.Value
			err = checkLineID(&m.Value)
			if err != nil {
				return verdict.Request{}, strictjson.Value{}, err
			}
		}
	}

	if !hasCredential {
		return verdict.Request{}, id, trust.Refuse(trust.Malformed, "credential: is missing")
	}

	for i := range fields {
		if req, err = withField(req, &fields[i]); err != nil {
			return verdict.Request{}, id, err
		}
	}

	return acceptUnlessFile(req, id)
}

func checkLineID(v *strictjson.Value) error {
	if (v.Kind != strictjson.String && v.Kind != strictjson.Number) || len(v.Text) > maxLineIDBytes {
		return trust.Refuse(trust.Malformed, "id: must be a string or a number of at most %d bytes", maxLineIDBytes)
	}

	return nil
}

// withField returns req with one JSON field of a line applied. The error does not quote the field.
func withField(req verdict.Request, member *strictjson.Member) (verdict.Request, error) {
	switch {
	case member.Name == "id":
		return req, nil
	case member.Name == "credential" && member.Value.Kind == strictjson.String:
		req.Credential = member.Value.Text
		return req, nil
	case member.Name == "credential":
		return req, trust.Refuse(trust.Malformed, "credential: wrong JSON type")
	}

	param, err := lineParameters.find(member.Name)
	if err != nil {
		return req, err
	}

	wantKind := strictjson.String
	if param.kind == reflect.Bool {
		wantKind = strictjson.Boolean
	}

	if member.Value.Kind != wantKind {
		return req, trust.Refuse(trust.Malformed, "%s: wrong JSON type", param.name)
	}

	return param.set(req, member.Value.Text)
}

// acceptUnlessFile returns req and id as the results of parseLine, or an error if the credential is
// a file. A batch cannot contain files, because each file needs its own memory quota and slot.
func acceptUnlessFile(req verdict.Request, id strictjson.Value) (verdict.Request, strictjson.Value, error) {
	if formats.IsFile(req.Credential) {
		return verdict.Request{}, id, trust.Refuse(trust.Malformed,
			"credential: a batch cannot contain files; send them to POST /v1/verify")
	}

	return req, id, nil
}

// appendResponse appends one response line with v, or with problem if v is nil.
func appendResponse(
	dst []byte,
	lineNumber uint64,
	id *strictjson.Value,
	v *verdict.Verdict,
	problem api.Problem,
) []byte {
	start := len(dst)
	dst = append(dst, `{"line":`...)
	dst = strconv.AppendUint(dst, lineNumber, 10)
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

		problem = route.ErrInternal.Problem
	}

	text, err := strictjson.Marshal(problem)
	if err != nil {
		return dst[:start] // unreachable: a Problem always encodes
	}

	return append(append(append(dst, `,"error":`...), text...), "}\n"...)
}
