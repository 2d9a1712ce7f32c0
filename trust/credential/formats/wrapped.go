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

// wrapped reports whether a text, without blanks around it, is one in which a credential may be handed on.
func wrapped(text string) bool {
	return !isCredential(text) && (isJSON(text) || isBase64(text) || isMail(text))
}

// readWrapped reads the credential in a text in which one is handed on.
func readWrapped(text string, b *budget.Budget, depth int) (*credential.Credential, error) {
	c, err := readInner(text, b, depth)
	if err == nil || b.Err() != nil || isJSON(text) || !isBase64(text) || !strings.Contains(text, " ") || strings.Contains(text, "+") {
		return c, err
	}
	// In a form, whose encoding has + for a blank, each + of a text that was not encoded arrives as a blank.
	mended, other := readInner(strings.ReplaceAll(text, " ", "+"), b, depth)
	if _, refused := trust.AsRefusal(other); refused {
		return nil, err
	}
	if mended != nil {
		mended.Defects = append(mended.Defects, credential.Defect{Code: DefectBlanks, Detail: "the base64 around it has blanks in place of +, as from a form that did not encode it"})
	}
	return mended, other
}

// DefectBlanks is the code of the defect that base64 lost each + on its way.
const DefectBlanks = "base64_blanks"

func readInner(text string, b *budget.Budget, depth int) (*credential.Credential, error) {
	inner, err := unwrap(text, b)
	if err != nil {
		return nil, err
	}
	return read(inner, b, depth+1)
}

// unwrap returns the one credential that a text of these holds.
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

// IsAnswer reports whether text is the answer of a sharing interface (GB/T 36906): a JSON object that has head and data, and nothing else. So
// no question of another interface, with its parameters, is taken for one.
func IsSharingResponse(text []byte) bool {
	var members map[string]json.RawMessage
	return json.Unmarshal(text, &members) == nil && len(members) == 2 && members["head"] != nil && members["data"] != nil
}

// inJSON returns the one string in a JSON text that is a credential, wherever it stands; JSON inside a string is searched, too. Pictures count
// only where there is nothing else: a credential's data may come with a portrait.
func inJSON(text string, b *budget.Budget) (string, error) {
	var found, pictures []string
	if err := searchJSON(text, 0, b, func(s string) {
		if photo.Kind(decodePrefix(s)) != "" {
			pictures = appendDistinct(pictures, s)
		} else {
			found = appendDistinct(found, s)
		}
	}); errors.Is(err, budget.ErrSpent) {
		return "", err
	} else if err != nil {
		return "", trust.Refuse(trust.Malformed, "the JSON around it is damaged or cut off")
	}
	if len(found) == 0 {
		found = pictures
	}
	return exactlyOne(found, "JSON without a credential (没有证照的 JSON)")
}

// another adds s where it is a new one, and two are not enough to say that there are several.
func appendDistinct(found []string, s string) []string {
	if len(found) > 1 || slices.Contains(found, s) {
		return found
	}
	return append(found, s)
}

func searchJSON(text string, depth int, b *budget.Budget, tell func(string)) error {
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
			_ = searchJSON(s, depth+1, b, tell) // text that only begins like JSON holds nothing
		case isCredential(s) || isBase64(s):
			tell(s)
		}
	}
}

// one returns the only one of what was found.
func exactlyOne(found []string, none credential.NotCredential) (string, error) {
	switch len(found) {
	case 0:
		return "", none
	case 1:
		return found[0], nil
	}
	return "", credential.ErrSeveral
}

// isCredential reports whether text begins as a code or an SD-JWT does.
func isCredential(text string) bool {
	return strings.HasPrefix(text, "HT1:") || strings.HasPrefix(text, "HC1:") || strings.HasPrefix(text, "eyJ") && strings.Contains(text, "~")
}

// isBase64 reports whether text is, or begins as, the base64 of a file, of a code or of an SD-JWT.
func isBase64(text string) bool {
	head := decodePrefix(text)
	return strings.HasPrefix(head, zipMagic) || photo.Kind(head) != "" || describeFile(head) != nil ||
		strings.HasPrefix(head, "HT1:") || strings.HasPrefix(head, "HC1:") || strings.HasPrefix(head, "eyJ")
}

// begin returns the first bytes of what a base64 text stands for, or "" for what is none.
func decodePrefix(text string) string {
	const enough = 32 // characters, of which 24 bytes come
	text = strings.Map(toStandardBase64, trimDataURL(text[:min(len(text), enough+64)]))
	text = strings.TrimRight(text[:min(len(text), enough)], "=")
	head, err := base64.RawStdEncoding.DecodeString(text[:len(text)/4*4])
	if err != nil {
		return ""
	}
	return string(head)
}

// payload takes the beginning of a data URL (RFC 2397) off.
func trimDataURL(text string) string {
	if strings.HasPrefix(text, "data:") {
		if _, data, ok := strings.Cut(text, ";base64,"); ok {
			return data
		}
	}
	return text
}

// standard makes the URL alphabet of base64 the standard one (RFC 4648), and drops the breaks between lines.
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
		return "", trust.Refuse(trust.Malformed, "the base64 around it is damaged or cut off: %v", err)
	}
	return string(data), nil
}

// errOFD is what inArchive returns for an OFD file.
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
		return "", errOFD // a damaged one, as far as anybody can tell
	}
	var found []string
	for _, entry := range archive.File {
		if entry.Name == "OFD.xml" {
			return "", errOFD
		}
	}
	for _, entry := range archive.File {
		if !strings.EqualFold(path.Ext(entry.Name), ".ofd") || strings.HasPrefix(path.Base(entry.Name), "._") {
			continue // the latter is what macOS packs beside each file: its attributes, as AppleDouble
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
		if _, err = io.Copy(&data, content); err == nil { // never more than the size that it states
			return data.String(), nil
		}
	}
	return "", trust.Refuse(trust.Malformed, "the archive around the OFD file is damaged or locked: %.100s", err.Error())
}

// isMail reports whether text is an e-mail (RFC 5322) as programs save it.
func isMail(text string) bool {
	if strings.IndexByte(text, '\n') < 0 {
		return false
	}
	header, _, _ := strings.Cut(strings.ReplaceAll(text[:min(len(text), 64<<10)], "\r\n", "\n"), "\n\n")
	return strings.Contains(strings.ToLower(header), "\nmime-version:") || len(header) > 13 && strings.EqualFold(header[:13], "mime-version:")
}

// inMail returns the one OFD file, alone or in an archive, that an e-mail brings.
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
				return nil // the end, or where it was cut off: what was found is whole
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
		return nil // a cut-off attachment is no credential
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
