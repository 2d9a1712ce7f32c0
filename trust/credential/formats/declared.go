package formats

import (
	"fmt"
	"strings"

	"github.com/hutong-project/hutong/trust/credential"
)

// The kinds of file that a caller can declare; see ReadAs.
const (
	AsZip  = "zip"
	AsMail = "eml"
	AsJSON = "json"
	AsPDF  = "pdf"
	AsHTML = "html"
)

// wrapperDescriptions names the kinds of file that can enclose a credential.
var wrapperDescriptions = map[string]string{AsZip: "a zip archive", AsMail: "an e-mail", AsJSON: "JSON"}

// pdfMagic starts a PDF. Viewers accept it anywhere in the first pdfHeaderWindow bytes.
const (
	pdfMagic        = "%PDF-"
	pdfHeaderWindow = 1024
)

// checkDeclaredKind rejects input that a viewer would open as a different kind of file than this
// package does.
func (r reader) checkDeclaredKind(text string) error {
	trimmed := strings.TrimFunc(text, isBlank)
	isPDF := strings.HasPrefix(text, pdfMagic)
	matchesKind := true
	switch r.declaredKind {
	case AsZip:
		matchesKind = strings.HasPrefix(text, zipMagic)
	case AsMail:
		matchesKind = isMail(trimmed) && !strings.HasPrefix(text, zipMagic)
	case AsJSON:
		matchesKind = isJSON(trimmed)
	case AsPDF:
		matchesKind = isPDF
	case AsHTML, "htm":
		matchesKind = false
	}

	switch {
	case !matchesKind && !isBase64OfKnownFormat(trimmed):
		return credential.NotCredentialError("a web page, or a file that does not match its name or media type (网页，或与名称、媒体类型不符的文件)")
	case r.declaredKind != AsZip &&
		!r.isInWrapper &&
		!isPDF &&
		strings.Contains(text[:min(len(text), pdfHeaderWindow)], pdfMagic) &&
		IsFile(text):
		return errPDFInside
	}

	return nil
}

// unwrap parses the credential that extract takes out of a wrapper of the given kind.
func (r reader) unwrap(kind string, extract func() (string, error)) (*credential.Credential, error) {
	if r.declaredKind != kind && !r.isInWrapper {
		return nil, credential.NotCredentialError(
			fmt.Sprintf("%s; send the credential that it contains, or specify as=%s",
				wrapperDescriptions[kind], kind),
		)
	}

	text, err := extract()
	if err != nil {
		return nil, err
	}

	c, err := reader{budget: r.budget, isInWrapper: true, depth: r.depth + 1}.read(text)
	if err != nil {
		return nil, err
	}

	c.Container = wrapperDescriptions[kind]
	return c, nil
}
