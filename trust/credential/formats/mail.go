package formats

import (
	"encoding/base64"
	"errors"
	"io"
	"mime"
	"mime/multipart"
	"mime/quotedprintable"
	"net/mail"
	"net/textproto"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential"
)

// isMail reports whether text is a saved MIME e-mail (RFC 5322).
func isMail(text string) bool {
	if strings.IndexByte(text, '\n') < 0 || unsupportedFileError(text) != nil {
		return false
	}

	header, _, _ := strings.Cut(strings.ReplaceAll(text[:min(len(text), 64<<10)], "\r\n", "\n"), "\n\n")
	return strings.Contains(strings.ToLower(header), "\nmime-version:") ||
		(len(header) > 13 && strings.EqualFold(header[:13], "mime-version:"))
}

// extractFromMail returns the only OFD file attached to an e-mail, directly or in an archive.
func extractFromMail(text string, b *budget.Budget) (string, error) {
	// The library cannot be interrupted, so header fields and their parameters are paid for in
	// advance. Base64 has neither separator.
	if err := b.Charge(strings.Count(text, ":")+strings.Count(text, ";"), 10*budget.CostPerElement); err != nil {
		return "", err
	}

	message, err := mail.ReadMessage(strings.NewReader(text))
	if err != nil {
		return "", trust.Refuse(trust.Malformed, "cannot read the e-mail")
	}

	var ofdFiles []string
	if err := collectOFDAttachments(textproto.MIMEHeader(message.Header), message.Body, b, 0, &ofdFiles); err != nil {
		return "", err
	}

	return exactlyOne(ofdFiles, "an e-mail without an OFD file (没有 OFD 文件的邮件)")
}

func collectOFDAttachments(
	header textproto.MIMEHeader,
	body io.Reader,
	b *budget.Budget,
	depth int,
	ofdFiles *[]string,
) error {
	if err := b.Charge(1, budget.CostPerElement); err != nil {
		return err
	}

	mediaType, parameters, _ := mime.ParseMediaType(header.Get("Content-Type"))
	if strings.HasPrefix(mediaType, "multipart/") && depth < maxWrapDepth {
		for parts := multipart.NewReader(body, parameters["boundary"]); ; {
			part, err := parts.NextRawPart()
			if err != nil {
				return nil // end or truncation; the attachments found so far are complete
			}

			if err := collectOFDAttachments(part.Header, part, b, depth+1, ofdFiles); err != nil {
				return err
			}
		}
	}

	// A message that is forwarded as an attachment is never encoded (RFC 2046, 5.2.1).
	if mediaType == "message/rfc822" && depth < maxWrapDepth {
		message, err := mail.ReadMessage(body)
		if err != nil {
			return nil
		}

		return collectOFDAttachments(textproto.MIMEHeader(message.Header), message.Body, b, depth+1, ofdFiles)
	}

	switch strings.ToLower(header.Get("Content-Transfer-Encoding")) {
	case "base64":
		body = base64.NewDecoder(base64.StdEncoding, body)
	case "quoted-printable":
		body = quotedprintable.NewReader(body)
	}

	var data strings.Builder
	if _, err := io.Copy(&data, body); err != nil {
		return nil // a truncated attachment must not hide the others
	}

	file := data.String()
	if !strings.HasPrefix(file, zipMagic) {
		return nil
	}

	ofdFile, err := extractFromArchive(file, b)
	var notCredentialErr credential.NotCredentialError
	switch {
	case errors.Is(err, errArchiveIsOFD):
	case errors.As(err, &notCredentialErr):
		return nil // office documents are archives, too
	case err != nil:
		return err
	default:
		file = ofdFile
	}

	*ofdFiles = appendUpToTwoDistinct(*ofdFiles, file)
	return nil
}
