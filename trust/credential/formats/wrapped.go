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

// isWrapped reports whether trimmed text is JSON, base64 or an e-mail that may contain a
// credential.
func isWrapped(text string) bool {
	return !hasCredentialPrefix(text) && (isJSON(text) || isBase64OfKnownFormat(text) || isMail(text))
}

// readWrapped unwraps and parses a credential.
func (r reader) readWrapped(text string) (*credential.Credential, error) {
	c, err := r.readWrappedVerbatim(text)
	if err == nil {
		return c, nil
	}

	// Form decoding turns each unescaped + into a space.
	mayBeFormDecoded := r.budget.Err() == nil && !isJSON(text) && isBase64OfKnownFormat(text) &&
		strings.Contains(text, " ") && !strings.Contains(text, "+")
	if !mayBeFormDecoded {
		return nil, err
	}

	repaired, repairErr := r.readWrappedVerbatim(strings.ReplaceAll(text, " ", "+"))
	if _, refused := trust.AsRefusal(repairErr); refused {
		return nil, err
	}

	if repaired != nil {
		repaired.Defects = append(repaired.Defects, credential.Defect{
			Code:   DefectBase64Blanks,
			Detail: "the base64 has spaces in place of +, probably from a form that did not escape it",
		})
	}

	return repaired, repairErr
}

// DefectBase64Blanks is the defect code for base64 in which each + became a space.
const DefectBase64Blanks = "base64_blanks"

// readWrappedVerbatim parses the only credential in JSON, base64 or an e-mail.
func (r reader) readWrappedVerbatim(text string) (*credential.Credential, error) {
	if err := r.budget.Charge(len(text), budget.CostPerByte); err != nil {
		return nil, err
	}

	switch {
	case isJSON(text):
		return r.unwrap(AsJSON, func() (string, error) { return extractFromJSON(text, r.budget) })
	case !isBase64OfKnownFormat(text):
		return r.unwrap(AsMail, func() (string, error) { return extractFromMail(text, r.budget) })
	}

	text, err := decodeBase64(text) // base64 encodes the whole input, so nothing is left unjudged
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
	decoder := json.NewDecoder(bytes.NewReader(text))
	if t, _ := decoder.Token(); t != json.Delim('{') {
		return false
	}

	names := map[json.Token]bool{}
	for range 2 { // no budget applies yet, so additional fields are not read
		name, err := decoder.Token()
		if err != nil || decoder.Decode(new(json.RawMessage)) != nil {
			return false
		}

		names[name] = true
	}

	return names["head"] && names["data"] && string(bytes.TrimSpace(text[decoder.InputOffset():])) == "}"
}

// extractFromJSON returns the only credential among the strings of a JSON text, including JSON
// nested in strings. It considers images only if it finds nothing else, because a credential may
// come with a portrait.
func extractFromJSON(text string, b *budget.Budget) (string, error) {
	var candidates, images []string
	err := walkJSONCandidates(text, 0, b, func(s string) {
		if photo.MediaType(decodeBase64Prefix(s)) != "" {
			images = appendUpToTwoDistinct(images, s)
		} else {
			candidates = appendUpToTwoDistinct(candidates, s)
		}
	})
	if errors.Is(err, budget.ErrExhausted) {
		return "", err
	} else if err != nil {
		return "", trust.Refuse(trust.Malformed, "the enclosing JSON is corrupt or truncated")
	}

	if len(candidates) == 0 {
		candidates = images
	}

	return exactlyOne(candidates, "JSON without a credential (没有证照的 JSON)")
}

// appendUpToTwoDistinct appends s if it is new. It stops at two elements, which is enough to detect
// ambiguity.
func appendUpToTwoDistinct(values []string, s string) []string {
	if len(values) > 1 || slices.Contains(values, s) {
		return values
	}

	return append(values, s)
}

func walkJSONCandidates(text string, depth int, b *budget.Budget, visit func(string)) error {
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.UseNumber()
	for {
		if err := b.Charge(1, budget.CostPerElement); err != nil {
			return err
		}

		token, err := decoder.Token()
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

		s = normalizeScan(s)
		switch {
		case isJSON(s) && depth < maxWrapDepth:
			_ = walkJSONCandidates(s, depth+1, b, visit) // ignore strings that only look like JSON
		case hasCredentialPrefix(s) || isBase64OfKnownFormat(s):
			visit(s)
		}
	}
}

// exactlyOne returns the only element of candidates, or an error.
func exactlyOne(candidates []string, emptyErr credential.NotCredentialError) (string, error) {
	switch len(candidates) {
	case 0:
		return "", emptyErr
	case 1:
		return candidates[0], nil
	}

	return "", credential.ErrMultipleCredentials
}

// hasCredentialPrefix reports whether text looks like a QR text.
func hasCredentialPrefix(text string) bool {
	return strings.HasPrefix(text, "HT1:")
}

// isBase64OfKnownFormat reports whether text starts like the base64 of a known file type or a QR
// text.
func isBase64OfKnownFormat(text string) bool {
	prefix := decodeBase64Prefix(text)
	return strings.HasPrefix(prefix, zipMagic) ||
		photo.MediaType(prefix) != "" ||
		unsupportedFileError(prefix) != nil ||
		strings.HasPrefix(prefix, "HT1:")
}

// decodeBase64Prefix decodes the start of a base64 text. It returns "" if the text is not base64.
func decodeBase64Prefix(text string) string {
	const prefixLength = 32 // characters, which decode to 24 bytes
	text = strings.Map(toStandardBase64, trimDataURL(text[:min(len(text), prefixLength+64)]))
	text = strings.TrimRight(text[:min(len(text), prefixLength)], "=")
	prefix, err := base64.RawStdEncoding.DecodeString(text[:len(text)/4*4])
	if err != nil {
		return ""
	}

	return string(prefix)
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

func decodeBase64(text string) (string, error) {
	text = strings.TrimRight(strings.Map(toStandardBase64, trimDataURL(text)), "=")
	data, err := base64.RawStdEncoding.DecodeString(text)
	if err != nil {
		return "", trust.Refuse(trust.Malformed, "the enclosing base64 is corrupt or truncated: %v", err)
	}

	return string(data), nil
}
