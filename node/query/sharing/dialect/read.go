// Package dialect reads the messages of GB/T 36906 and of Shandong's CertShare as deployed software
// writes them, and holds the result codes and field names of both. The server side (package
// sharing) and the client side (package upstream) use it.
//
// Implementations differ from the specifications and from each other, for example in character sets
// and in the spelling of names. The package tolerates a deviation only if it has one possible
// meaning, because a guess could select another person's credential. Its errors never quote the
// input, which is personal data.
package dialect

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/fields"
)

// Limits of a message.
const (
	MaxMessageBytes     = 64 << 10 // for a request without a file
	MaxFileMessageBytes = 12 << 20 // enough for 8 MiB in base64, with escapes
	maxValues           = 1 << 15
	maxDepth            = 16
)

var errJSON = errors.New("the JSON is malformed or too complex")

// An Object is a JSON object. Numbers are json.Number.
type Object = map[string]any

// A Reader reads the parts of one message. After a failure its methods return zero values for the
// bad part, and Err is set.
type Reader struct {
	Charset string // the declared encoding; see CharsetOf

	Err      error    // the first failure
	Oddities []string // tolerated deviations, each once; docs/formats/sharing.md lists them
}

// RecordOddityIf records an oddity if occurred is true.
func (r *Reader) RecordOddityIf(oddity string, occurred bool) {
	if occurred && !slices.Contains(r.Oddities, oddity) {
		r.Oddities = append(r.Oddities, oddity)
	}
}

func (r *Reader) fail(err error) {
	if r.Err == nil {
		r.Err = err
	}
}

// Message returns the head and the data of a request or response.
func (r *Reader) Message(body []byte) (head Object, data any) {
	if body = r.trimBOMAndSpace(body); !bytes.HasPrefix(body, []byte("{")) && bytes.Count(body, []byte("&")) < 64 {
		if form, _ := url.ParseQuery(string(body)); len(form["ParamJson"]) == 1 {
			r.RecordOddityIf("form", true)
			body = []byte(form.Get("ParamJson"))
		}
	}

	message, ok := r.JSON(body).(Object)
	if !ok {
		r.fail(errJSON)
	}

	return r.Object(message["head"]), message["data"]
}

func (r *Reader) trimBOMAndSpace(text []byte) []byte {
	text, hasBOM := bytes.CutPrefix(text, []byte("\uFEFF"))
	r.RecordOddityIf("bom", hasBOM)
	return bytes.TrimSpace(text)
}

// JSON parses one value in the declared encoding. It rejects repeated members.
func (r *Reader) JSON(text []byte) any {
	return r.parseDecodedJSON([]byte(r.Decode(r.trimBOMAndSpace(text))))
}

// parseDecodedJSON is like JSON, but takes text that has already been decoded.
func (r *Reader) parseDecodedJSON(text []byte) any {
	text = r.trimBOMAndSpace(text)
	p := parser{Decoder: json.NewDecoder(bytes.NewReader(text))}
	p.UseNumber()
	v := p.parseValue(0)
	if p.failed || p.InputOffset() != int64(len(text)) {
		r.RecordOddityIf("broken-json", true)
		r.fail(errJSON)
		return nil
	}

	return v
}

// A parser bounds the number of values, because a body is parsed before its token is known.
type parser struct {
	*json.Decoder
	valueCount int
	failed     bool
}

func (p *parser) nextToken() json.Token {
	t, err := p.Token()
	p.failed = p.failed || err != nil
	return t
}

func (p *parser) parseValue(depth int) any {
	p.valueCount++
	p.failed = p.failed || p.valueCount > maxValues || depth > maxDepth
	switch t := p.nextToken(); t {
	case json.Delim('{'):
		object := Object{}
		for !p.failed && p.More() {
			name, _ := p.nextToken().(string)
			if _, isDuplicate := object[name]; isDuplicate {
				p.failed = true
			}

			object[name] = p.parseValue(depth + 1)
		}

		p.nextToken()
		return object
	case json.Delim('['):
		list := []any{}
		for !p.failed && p.More() {
			list = append(list, p.parseValue(depth+1))
		}

		p.nextToken()
		return list
	default:
		return t
	}
}

// Text reads a string or a number. An absent value is empty.
func (r *Reader) Text(v any) string {
	switch v := v.(type) {
	case nil:
	case string:
		r.RecordOddityIf("empty-string", v == "")
		return strings.TrimSpace(v)
	case json.Number:
		r.RecordOddityIf("number-for-text", true)
		return v.String()
	default:
		r.fail(errors.New("a member has the wrong type: expected a string"))
	}

	return ""
}

// parseNestedJSON parses v if it is JSON in a string.
func (r *Reader) parseNestedJSON(v any) any {
	if _, ok := v.(string); !ok {
		return v
	}

	if text := r.Text(v); text != "" {
		return r.parseDecodedJSON([]byte(text))
	}

	return nil
}

// Object reads an object, or its JSON in a string.
func (r *Reader) Object(v any) Object {
	v = r.parseNestedJSON(v)
	object, ok := v.(Object)
	if !ok && v != nil {
		r.fail(errors.New("a member has the wrong type: expected an object"))
	}

	return object
}

// List reads a list, or its JSON in a string. A single value is a list of one.
func (r *Reader) List(v any) []any {
	v = r.parseNestedJSON(v)
	if list, ok := v.([]any); ok || v == nil {
		return list
	}

	return []any{v}
}

// Texts reads a list of texts.
func (r *Reader) Texts(v any) (texts []string) {
	for _, item := range r.List(v) {
		texts = append(texts, r.Text(item))
	}

	return texts
}

// File reads base64, which may have line breaks.
func (r *Reader) File(v any) []byte {
	file, err := base64.StdEncoding.DecodeString(r.Text(v))
	if err != nil {
		r.fail(errors.New("the file is not valid base64"))
		return nil
	}

	return file
}

// Expiry reads a time in China's time zone, or milliseconds since 1970. A date on its own means the
// last second of that day.
func (r *Reader) Expiry(v any) trust.Time {
	text := r.Text(v)
	if text == "" {
		return 0
	}

	t, _ := fields.ParseCopyExpiry(text, trust.ChinaZone) // zero if it cannot be parsed
	if ms, err := strconv.ParseInt(text, 10, 64); err == nil && len(text) == 13 {
		r.RecordOddityIf("milliseconds", true)
		t = trust.Time(ms / 1000)
	}

	if t <= 0 {
		r.fail(errors.New("invalid expiry: expected a date such as 2027-01-31"))
		return 0
	}

	return t
}

// Purpose reads useCause as text, as an object, or as an object in a string. For an object, it
// returns the most specific member.
func (r *Reader) Purpose(v any) string {
	object, isObject := v.(Object)
	r.RecordOddityIf("cause-object", isObject)
	if !isObject {
		text := r.Text(v)
		if !strings.HasPrefix(text, "{") {
			return text
		}

		r.RecordOddityIf("cause-json-text", true)
		object = r.Object(text)
	}

	return cmp.Or(r.Text(object["certificateCopyCause"]), r.Text(object["certificateMatterName"]),
		r.Text(object["certificateEventCode"]), r.Text(object["certificateSystemName"]))
}
