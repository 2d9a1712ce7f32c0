package formats

import (
	"archive/zip"
	"encoding/base64"
	"encoding/json"
	"errors"
	"io"
	"mime"
	"mime/multipart"
	"mime/quotedprintable"
	"net/mail"
	"net/textproto"
	"path"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/ofd"
	"github.com/hutong-project/hutong/trust/credential/photo"
)

// wrapped reports whether trimmed text is JSON, base64 or an e-mail that may contain a credential.
func wrapped(text string) bool {
	return !isCredential(text) && (isJSON(text) || isBase64(text) || isMail(text))
}

// readWrapped unwraps and parses a credential.
func readWrapped(text string, b *budget.Budget, depth int) (*credential.Credential, error) {
	c, err := readInner(text, b, depth)
	if err == nil || b.Err() != nil || isJSON(text) || !isBase64(text) || !strings.Contains(text, " ") || strings.Contains(text, "+") {
		return c, err
	}
	// Form decoding turns each unescaped + into a space.
	fixed, other := readInner(strings.ReplaceAll(text, " ", "+"), b, depth)
	if _, refused := trust.AsRefusal(other); refused {
		return nil, err
	}
	if fixed != nil {
		fixed.Defects = append(fixed.Defects, credential.Defect{Code: DefectBlanks, Detail: "the base64 has spaces in place of +, probably from a form that did not escape it"})
	}
	return fixed, other
}

// DefectBlanks is the defect code for base64 in which each + became a space.
const DefectBlanks = "base64_blanks"

func readInner(text string, b *budget.Budget, depth int) (*credential.Credential, error) {
	inner, err := unwrap(text, b)
	if err != nil {
		return nil, err
	}
	return read(inner, b, depth+1)
}

// unwrap removes one layer of JSON, base64 or e-mail.
func unwrap(text string, b *budget.Budget) (string, error) {
	if err := b.Take(len(text), budget.Byte); err != nil {
		return "", err
	}
	switch {
	case isJSON(text):
		return inJSON(text, b)
	case isBase64(text):
		return fromBase64(text)
	}
	return inMail(text, b)
}

func isJSON(text string) bool { return text != "" && (text[0] == '{' || text[0] == '[') }

// IsSharingResponse reports whether text is a response of a sharing interface (GB/T 36906). The JSON object must have exactly the
// fields head and data, so that a request with other parameters is not mistaken for one.
func IsSharingResponse(text []byte) bool {
	var fields map[string]json.RawMessage
	return json.Unmarshal(text, &fields) == nil && len(fields) == 2 && fields["head"] != nil && fields["data"] != nil
}

// inJSON returns the only credential among the strings of a JSON text, including JSON nested in strings. It considers images only if it
// finds nothing else, because a credential may come with a portrait.
func inJSON(text string, b *budget.Budget) (string, error) {
	var found, images []string
	if err := searchJSON(text, 0, b, func(s string) {
		if photo.Kind(decodePrefix(s)) != "" {
			images = appendDistinct(images, s)
		} else {
			found = appendDistinct(found, s)
		}
	}); errors.Is(err, budget.ErrSpent) {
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
		if err := b.Take(1, budget.Element); err != nil {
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
func exactlyOne(found []string, none credential.NotCredential) (string, error) {
	switch len(found) {
	case 0:
		return "", none
	case 1:
		return found[0], nil
	}
	return "", credential.ErrSeveral
}

// isCredential reports whether text looks like a QR text or an SD-JWT.
func isCredential(text string) bool {
	return strings.HasPrefix(text, "HT1:") || strings.HasPrefix(text, "HC1:") || strings.HasPrefix(text, "eyJ") && strings.Contains(text, "~")
}

// isBase64 reports whether text starts like the base64 of a known file type, a QR text or an SD-JWT.
func isBase64(text string) bool {
	head := decodePrefix(text)
	return strings.HasPrefix(head, zipMagic) || photo.Kind(head) != "" || describeFile(head) != nil ||
		strings.HasPrefix(head, "HT1:") || strings.HasPrefix(head, "HC1:") || strings.HasPrefix(head, "eyJ")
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

// trimDataURL removes the header of a data URL (RFC 2397).
func trimDataURL(text string) string {
	if strings.HasPrefix(text, "data:") {
		if _, data, ok := strings.Cut(text, ";base64,"); ok {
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

// errOFD is returned by inArchive when the archive is itself an OFD file.
var errOFD = errors.New("it is an OFD file itself")

// inArchive returns the one OFD file in a zip archive.
func inArchive(file string, b *budget.Budget) (string, error) {
	if err := b.Take(len(file), budget.Byte); err != nil {
		return "", err
	}
	if strings.Count(file, "PK\x01\x02") > ofd.MaxEntries {
		return "", trust.Refuse(trust.TooLarge, "an archive of more than %d files", ofd.MaxEntries)
	}
	archive, err := zip.NewReader(strings.NewReader(file), int64(len(file)))
	if err != nil {
		return "", errOFD // assume a damaged OFD file
	}
	var found []string
	for _, entry := range archive.File {
		if entry.Name == "OFD.xml" {
			return "", errOFD
		}
	}
	for _, entry := range archive.File {
		if !strings.EqualFold(path.Ext(entry.Name), ".ofd") || strings.HasPrefix(path.Base(entry.Name), "._") {
			continue // macOS adds an AppleDouble "._" file for each file
		}
		if len(found) > 0 {
			return "", credential.ErrSeveral
		}
		data, err := extract(entry, b)
		if err != nil {
			return "", err
		}
		found = append(found, data)
	}
	return exactlyOne(found, describeArchive(archive))
}

func extract(entry *zip.File, b *budget.Budget) (string, error) {
	if entry.UncompressedSize64 > ofd.MaxPackage {
		return "", trust.Refuse(trust.TooLarge, "the OFD file in the archive has %d bytes, want at most %d", entry.UncompressedSize64, ofd.MaxPackage)
	}
	if err := b.Take(int(entry.UncompressedSize64), budget.Byte); err != nil {
		return "", err
	}
	content, err := entry.Open()
	if err == nil {
		defer content.Close()
		var data strings.Builder
		if _, err = io.Copy(&data, content); err == nil { // archive/zip enforces the declared size
			return data.String(), nil
		}
	}
	return "", trust.Refuse(trust.Malformed, "the archive around the OFD file is damaged or encrypted: %.100s", err.Error())
}

// isMail reports whether text is a saved MIME e-mail (RFC 5322).
func isMail(text string) bool {
	if strings.IndexByte(text, '\n') < 0 {
		return false
	}
	header, _, _ := strings.Cut(strings.ReplaceAll(text[:min(len(text), 64<<10)], "\r\n", "\n"), "\n\n")
	return strings.Contains(strings.ToLower(header), "\nmime-version:") || len(header) > 13 && strings.EqualFold(header[:13], "mime-version:")
}

// inMail returns the only OFD file attached to an e-mail, directly or in an archive.
func inMail(text string, b *budget.Budget) (string, error) {
	message, err := mail.ReadMessage(strings.NewReader(text))
	if err != nil {
		return "", trust.Refuse(trust.Malformed, "the e-mail cannot be read")
	}
	var found []string
	if err := attachments(textproto.MIMEHeader(message.Header), message.Body, b, 0, &found); err != nil {
		return "", err
	}
	return exactlyOne(found, "an e-mail without an OFD file (没有 OFD 文件的邮件)")
}

func attachments(header textproto.MIMEHeader, body io.Reader, b *budget.Budget, depth int, found *[]string) error {
	if err := b.Take(1, budget.Element); err != nil {
		return err
	}
	kind, parameters, _ := mime.ParseMediaType(header.Get("Content-Type"))
	if strings.HasPrefix(kind, "multipart/") && depth < maxWraps {
		for parts := multipart.NewReader(body, parameters["boundary"]); ; {
			part, err := parts.NextRawPart()
			if err != nil {
				return nil // end or truncation; the attachments found so far are complete
			}
			if err := attachments(part.Header, part, b, depth+1, found); err != nil {
				return err
			}
		}
	}
	switch strings.ToLower(header.Get("Content-Transfer-Encoding")) {
	case "base64":
		body = base64.NewDecoder(base64.StdEncoding, body)
	case "quoted-printable":
		body = quotedprintable.NewReader(body)
	}
	var data strings.Builder
	if _, err := io.Copy(&data, body); err != nil || !strings.HasPrefix(data.String(), zipMagic) {
		return nil // skip truncated and non-zip attachments
	}
	file := data.String()
	inner, err := inArchive(file, b)
	var other credential.NotCredential
	switch {
	case errors.Is(err, errOFD):
	case errors.As(err, &other):
		return nil // office documents are archives, too
	case err != nil:
		return err
	default:
		file = inner
	}
	*found = appendDistinct(*found, file)
	return nil
}
