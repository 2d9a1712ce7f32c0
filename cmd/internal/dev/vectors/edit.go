package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

// A draft is a JSON document before it is signed.
type draft struct {
	text          []byte
	payloadType   string
	keys          []*sm2sig.PrivateKey
	envelopeEdits []edit
}

// An edit changes a draft. Edits apply in order, and panic if they find nothing to change.
type edit func(*draft)

// A document is a signed envelope, which may be malformed.
type document struct {
	raw    []byte
	digest trust.Digest // digest of the payload that was signed
}

// signDocument returns the JSON of content in an envelope. It validates nothing.
func signDocument(payloadType string, content any, keys []*sm2sig.PrivateKey, edits ...edit) document {
	d := draft{text: must(strictjson.Marshal(content)), payloadType: payloadType, keys: keys}
	d.apply(edits)
	envelope := dsse.New(d.payloadType, d.text)
	for _, key := range d.keys {
		envelope.Signatures = append(
			envelope.Signatures,
			signMessage(key, dsse.PAE(envelope.PayloadType, envelope.Payload)),
		)
	}

	return document{editedJSON(envelope, d.envelopeEdits...), sm3.Sum(d.text)}
}

func signMessage(key *sm2sig.PrivateKey, message []byte) dsse.Signature {
	id := key.Public().ID().String()
	return dsse.Signature{KeyID: id, Sig: memoize(id+string(message), func() []byte { return must(key.Sign(message)) })}
}

// editedJSON returns the JSON of content after the edits.
func editedJSON(content any, edits ...edit) []byte {
	d := draft{text: must(strictjson.Marshal(content))}
	d.apply(edits)
	return d.text
}

func (d *draft) apply(edits []edit) {
	for _, e := range edits {
		e(d)
	}
}

// signedBy replaces the signers.
func signedBy(keys ...*sm2sig.PrivateKey) edit { return func(d *draft) { d.keys = keys } }

// signedAs replaces the payload type.
func signedAs(payloadType string) edit { return func(d *draft) { d.payloadType = payloadType } }

// inEnvelope applies edits to the envelope, after signing.
func inEnvelope(edits ...edit) edit {
	return func(d *draft) { d.envelopeEdits = append(d.envelopeEdits, edits...) }
}

// editValue decodes the text into its Go type, lets f change the value, and encodes it again.
func editValue[T any](f func(*T)) edit {
	return func(d *draft) {
		v := new(T)
		if err := strictjson.Unmarshal(d.text, v); err != nil {
			panic(err)
		}

		f(v)
		d.text = must(strictjson.Marshal(v))
	}
}

// editBytes edits the text as bytes.
func editBytes(f func([]byte) []byte) edit { return func(d *draft) { d.text = f(d.text) } }

// replace replaces the first occurrence of old in the text.
func replace(old, replacement string) edit {
	return editBytes(func(text []byte) []byte { return mustReplace(text, old, replacement) })
}

func mustReplace(text []byte, old, replacement string) []byte {
	if !bytes.Contains(text, []byte(old)) {
		panic(fmt.Sprintf("the text has no %q", old))
	}

	return bytes.Replace(text, []byte(old), []byte(replacement), 1)
}

// A literal is a value for set that is inserted as it is, even if it is not JSON.
type literal string

// set sets the value at a path such as provinces.0.epoch. If the path names a new member, or the
// index after the last item, the value is appended.
func set(path string, value any) edit {
	text, ok := value.(literal)
	if !ok {
		text = literal(must(strictjson.Marshal(value)))
	}

	return editBytes(func(old []byte) []byte { return setAt(old, strings.Split(path, "."), []byte(text)) })
}

// drop removes the member or item at a path.
func drop(path string) edit {
	return editBytes(func(old []byte) []byte { return setAt(old, strings.Split(path, "."), nil) })
}

// setAt returns text with value at path, or without that path if value is nil. It keeps the order
// of members.
func setAt(text []byte, path []string, value []byte) []byte {
	if len(path) == 0 {
		return value
	}

	dec := json.NewDecoder(bytes.NewReader(text))
	isObject := must(dec.Token()) == json.Delim('{')
	var names []string
	var values [][]byte
	for dec.More() {
		name := strconv.Itoa(len(names))
		if isObject {
			name = must(dec.Token()).(string)
		}

		var v json.RawMessage
		if err := dec.Decode(&v); err != nil {
			panic(err)
		}

		names = append(names, name)
		values = append(values, v)
	}

	canAppend := isObject || path[0] == strconv.Itoa(len(names))
	switch i := slices.Index(names, path[0]); {
	case i >= 0:
		values[i] = setAt(values[i], path[1:], value)
	case len(path) == 1 && value != nil && canAppend:
		names = append(names, path[0])
		values = append(values, value)
	default:
		panic(fmt.Sprintf("the text has no %q", path[0]))
	}

	var parts [][]byte
	for i, v := range values {
		if v != nil && isObject {
			parts = append(parts, fmt.Appendf(nil, "%q:%s", names[i], v))
		} else if v != nil {
			parts = append(parts, v)
		}
	}

	return slices.Concat(text[:1], bytes.Join(parts, []byte{','}), text[len(text)-1:])
}
