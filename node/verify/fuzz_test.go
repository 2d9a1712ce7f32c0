package verify

import (
	"bytes"
	"reflect"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/verdict"
)

// FuzzReadVerify checks that any request is either rejected as a client error or survives a round trip.
func FuzzReadVerify(f *testing.F) {
	for _, body := range []string{
		`{"credential":"HT1:ABC"}`,
		`{"credential":"HT1:","validAt":"2026-01-01T00:00:00Z","acceptStale":true,"disclose":true}`,
		`{"credential":"a","credential":"b"}`,
		`{"Credential":"a"}`,
		`{}`,
		`null`,
		`[]`,
		`"HT1:"`,
		`{"credential":null}`,
		`{"credential":"a"} x`,
		"HT1:",
	} {
		f.Add(route.JSONMediaType, "", []byte(body))
		f.Add(formats.TextType, "validAt=2026-01-01T00:00:00Z&disclose=true", []byte(body))
	}

	f.Add("", "disclose=1&%zz", []byte("HT1:"))
	f.Add(formats.TextType, "consistency=linearizable&index=7", []byte("HT1:"))
	f.Add("image/png", "", []byte("\x89PNG\r\n\x1a\n"))
	f.Add(
		"multipart/form-data; boundary=x",
		"",
		[]byte("--x\r\nContent-Disposition: form-data; name=\"credential\"; filename=\"c.txt\"\r\n\r\nHT1:ABC\r\n--x\r\nContent-Disposition: form-data; name=\"clerk\"\r\n\r\nn\r\n--x--\r\n"),
	)
	f.Fuzz(func(t *testing.T, kind, query string, body []byte) {
		in, err := parseVerifyRequest(kind, query, body)
		if err != nil {
			if !reflect.ValueOf(in).IsZero() {
				t.Errorf("parseVerifyRequest = %+v with %v, want nothing with an error", in, err)
			}

			p, shouldLog := route.ProblemOf(err)
			if shouldLog || (p.Status != 400 && p.Status != 413 && p.Status != 415) {
				t.Errorf("parseVerifyRequest = %v, want a refusal as malformed, too large or of the media type, got status %d",
					err, p.Status)
			}

			return
		}

		raw, err := strictjson.Marshal(in)
		if err != nil {
			return // invalid UTF-8 has no JSON form
		}

		again, err := parseVerifyRequest(route.JSONMediaType, "", raw)
		if err != nil || again != in {
			t.Errorf("parseVerifyRequest(%s) = %+v, %v, want %+v", raw, again, err, in)
		}
	})
}

// FuzzReadLine checks that any line is parsed or rejected as malformed.
func FuzzReadLine(f *testing.F) {
	for _, line := range []string{
		`HT1:ABC`,
		`{"credential":"a","id":"x"}`,
		`{"id":7,"credential":"a","validAt":"2026-01-01T00:00:00Z","disclose":true,"acceptStale":false,"as":"zip"}`,
		`{`,
		``,
		`{"id":{}}`,
		`"0`,
		`{"credential":"\"0"}`,
	} {
		f.Add([]byte(line))
	}

	f.Fuzz(func(t *testing.T, line []byte) {
		in, id, err := parseLine(line, verdict.Request{As: "a"})
		if err != nil {
			p, shouldLog := route.ProblemOf(err)
			if shouldLog {
				t.Errorf("parseLine(%q): error %v would be logged", line, err)
			}

			if p.Status != 400 {
				t.Errorf("parseLine(%q): Status = %v, want 400", line, p.Status)
			}

			if in != (verdict.Request{}) {
				t.Errorf("parseLine(%q): got %+v with an error, want an empty request", line, in)
			}
		}

		var text []byte
		text = appendResponse(text, 1, &id, nil, route.ErrInternal.Problem)
		var a api.LineResponse
		err = strictjson.Unmarshal(bytes.TrimSuffix(text, []byte("\n")), &a)
		if err != nil || bytes.Count(text, []byte("\n")) != 1 {
			t.Errorf("the answer to %q is %q: %v", line, text, err)
		}
	})
}
