package formats

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"io"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/photo"
)

// wrapped reports whether trimmed text is JSON, base64 or an e-mail that may contain a credential.
func wrapped(text string) bool {
	return !isCredential(text) && (isJSON(text) || isBase64(text) || isMail(text))
}

// readWrapped unwraps and parses a credential.
func (r reader) readWrapped(text string) (*credential.Credential, error) {
	c, err := r.readInner(text)
	if err == nil ||
		r.b.Err() != nil ||
		isJSON(text) ||
		!isBase64(text) ||
		!strings.Contains(text, " ") ||
		strings.Contains(text, "+") {
		return c, err
	}

	// Form decoding turns each unescaped + into a space.
	fixed, other := r.readInner(strings.ReplaceAll(text, " ", "+"))
	if _, refused := trust.AsRefusal(other); refused {
		return nil, err
	}

	if fixed != nil {
		fixed.Defects = append(fixed.Defects, credential.Defect{
			Code:   DefectBlanks,
			Detail: "the base64 has spaces in place of +, probably from a form that did not escape it",
		})
	}

	return fixed, other
}

// DefectBlanks is the defect code for base64 in which each + became a space.
const DefectBlanks = "base64_blanks"

// readInner parses the only credential in JSON, base64 or an e-mail.
func (r reader) readInner(text string) (*credential.Credential, error) {
	if err := r.b.Charge(len(text), budget.Byte); err != nil {
		return nil, err
	}

	switch {
	case isJSON(text):
		return r.unwrap(AsJSON, func() (string, error) { return inJSON(text, r.b) })
	case !isBase64(text):
		return r.unwrap(AsMail, func() (string, error) { return inMail(text, r.b) })
	}

	text, err := fromBase64(text) // an encoding of the whole, which leaves nothing unjudged
	if err != nil {
		return nil, err
	}

	r.depth++
	return r.read(text)
}

func isJSON(text string) bool {
	return text != "" && (text[0] == '{' || text[0] == '[' || text[0] == '"')
}

// IsSharingResponse reports whether text is a response of a sharing interface (GB/T 36906). The
// JSON object must have exactly the fields head and data, so that a request with other parameters
// is not mistaken for one.
func IsSharingResponse(text []byte) bool {
	d := json.NewDecoder(bytes.NewReader(text))
	if t, _ := d.Token(); t != json.Delim('{') {
		return false
	}

	names := map[json.Token]bool{}
	for range 2 { // no budget applies yet, so further fields stay unread
		name, err := d.Token()
		if err != nil || d.Decode(new(json.RawMessage)) != nil {
			return false
		}

		names[name] = true
	}

	return names["head"] && names["data"] && string(bytes.TrimSpace(text[d.InputOffset():])) == "}"
}

// inJSON returns the only credential among the strings of a JSON text, including JSON nested in
// strings. It considers images only if it finds nothing else, because a credential may come with a
// portrait.
func inJSON(text string, b *budget.Budget) (string, error) {
	var found, images []string
	err := searchJSON(text, 0, b, func(s string) {
		if photo.Kind(decodePrefix(s)) != "" {
			images = appendDistinct(images, s)
		} else {
			found = appendDistinct(found, s)
		}
	})
	if errors.Is(err, budget.ErrExhausted) {
		return "", err
	} else if err != nil {
		return "", trust.Refuse(trust.Malformed, "the enclosing JSON is damaged or truncated")
	}

	if len(found) == 0 {
		found = images
	}

	return exactlyOne(found, "JSON without a credential (没有证照的 JSON)")
}

// appendDistinct appends s if it is new. It stops at two elements, which is enough to detect ambiguity.
func appendDistinct(found []string, s string) []string {
	if len(found) > 1 || slices.Contains(found, s) {
		return found
	}

	return append(found, s)
}

func searchJSON(text string, depth int, b *budget.Budget, visit func(string)) error {
	tokens := json.NewDecoder(strings.NewReader(text))
	tokens.UseNumber()
	for {
		if err := b.Charge(1, budget.Element); err != nil {
			return err
		}

		token, err := tokens.Token()
		if err == io.EOF {
			return nil
		}

		if err != nil {
			return err
		}

		s, ok := token.(string)
		if !ok {
			continue
		}

		s = normalize(s)
		switch {
		case isJSON(s) && depth < maxWraps:
			_ = searchJSON(s, depth+1, b, visit) // ignore strings that only look like JSON
		case isCredential(s) || isBase64(s):
			visit(s)
		}
	}
}

// exactlyOne returns the only element of found, or an error.
func exactlyOne(found []string, none credential.NotCredentialError) (string, error) {
	switch len(found) {
	case 0:
		return "", none
	case 1:
		return found[0], nil
	}

	return "", credential.ErrMultipleCredentials
}

// isCredential reports whether text looks like a QR text.
func isCredential(text string) bool {
	return strings.HasPrefix(text, "HT1:")
}

// isBase64 reports whether text starts like the base64 of a known file type or a QR text.
func isBase64(text string) bool {
	head := decodePrefix(text)
	return strings.HasPrefix(head, zipMagic) ||
		photo.Kind(head) != "" ||
		describeFile(head) != nil ||
		strings.HasPrefix(head, "HT1:")
}

// decodePrefix decodes the start of a base64 text. It returns "" if the text is not base64.
func decodePrefix(text string) string {
	const enough = 32 // characters, which decode to 24 bytes
	text = strings.Map(toStandardBase64, trimDataURL(text[:min(len(text), enough+64)]))
	text = strings.TrimRight(text[:min(len(text), enough)], "=")
	head, err := base64.RawStdEncoding.DecodeString(text[:len(text)/4*4])
	if err != nil {
		return ""
	}

	return string(head)
}

// trimDataURL removes the header of a data URL (RFC 2397), unless it could be a page or a sentence.
func trimDataURL(text string) string {
	if strings.HasPrefix(text, "data:") {
		if header, data, ok := strings.Cut(text, ";base64,"); ok && !strings.ContainsAny(header, "<> \r\n") {
			return data
		}
	}

	return text
}

// toStandardBase64 maps the URL alphabet to the standard alphabet (RFC 4648) and drops whitespace.
func toStandardBase64(r rune) rune {
	switch r {
	case '-':
		return '+'
	case '_':
		return '/'
	case '\r', '\n', '\t', ' ':
		return -1
	}

	return r
}

func fromBase64(text string) (string, error) {
	text = strings.TrimRight(strings.Map(toStandardBase64, trimDataURL(text)), "=")
	data, err := base64.RawStdEncoding.DecodeString(text)
	if err != nil {
		return "", trust.Refuse(trust.Malformed, "the enclosing base64 is damaged or truncated: %v", err)
	}

	return string(data), nil
}
