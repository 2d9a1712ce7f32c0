package verify

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"mime/multipart"
	"net/http"
	"net/url"
	"path"
	"runtime"
	"strings"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/security/access/limit"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/verdict"
)

// maxConcurrentFiles limits the files judged at a time. It leaves one core for cheaper requests.
func maxConcurrentFiles() int { return limit.MaxConcurrentFiles(runtime.GOMAXPROCS(0) - 1) }

// formMediaType is the media type of a browser form. The form has one part for the credential, as
// text or a file, and one for each parameter.
const formMediaType = "multipart/form-data"

// MaxFormOverheadBytes bounds the bytes of a form other than the credential.
const MaxFormOverheadBytes = 64 << 10

// Limits of the parts of a form.
const (
	maxFormParts      = 24
	maxFormValueBytes = 2 << 10 // per parameter
)

// readForm parses a form. Errors do not repeat the names of parts, which are untrusted input.
func readForm(body []byte, boundary string) (req verdict.Request, err error) {
	if boundary == "" {
		return req, trust.Refuse(trust.Malformed, "the form is missing its multipart boundary")
	}

	form := multipart.NewReader(bytes.NewReader(body), boundary)
	params := url.Values{}
	hasCredential := false
	for partCount := 0; ; partCount++ {
		part, err := form.NextRawPart()
		if errors.Is(err, io.EOF) {
			break
		}

		switch {
		case err != nil:
			return verdict.Request{}, trust.Refuse(trust.Malformed, "cannot read the form")
		case partCount == maxFormParts:
			return verdict.Request{}, trust.Refuse(trust.Malformed, "the form has more than %d parts", maxFormParts)
		case hasCredential && part.FormName() == "credential":
			return verdict.Request{}, trust.Refuse(trust.Malformed, "the form has two credentials; send one at a time")
		case !isKnownPart(part.FormName()):
			// The name is checked before the size, because a misnamed file exceeds
			// maxFormValueBytes.
			return verdict.Request{}, trust.Refuse(trust.Malformed,
				"the form has an unknown part; the file or code must be named credential, and a parameter must be one of %v",
				allParameters)
		case !isIdentityEncoding(part.Header.Get("Content-Transfer-Encoding")):
			return verdict.Request{}, trust.Refuse(trust.Malformed,
				"a part of the form uses an unsupported transfer encoding; send parts unencoded")
		}

		if part.FormName() != "credential" {
			value, err := readParameterPart(part)
			if err != nil {
				return verdict.Request{}, err
			}

			params.Add(part.FormName(), value)
			continue
		}

		req.Credential, err = readCredentialPart(part, len(body))
		if err != nil {
			return verdict.Request{}, err
		}

		hasCredential = true
		mediaType, _, _ := strings.Cut(part.Header.Get("Content-Type"), ";")
		req.As = cmp.Or(strings.TrimPrefix(path.Ext(part.FileName()), "."), fileKindsByMediaType[mediaType])
	}

	if !hasCredential {
		return verdict.Request{}, trust.Refuse(trust.Malformed, "the form has no part named \"credential\"")
	}

	return withParameters(req, params)
}

func readParameterPart(part io.Reader) (string, error) {
	value, err := io.ReadAll(io.LimitReader(part, maxFormValueBytes+1))
	switch {
	case err != nil:
		return "", trust.Refuse(trust.Malformed, "cannot read the form")
	case len(value) > maxFormValueBytes:
		return "", trust.Refuse(trust.TooLarge, "a part of the form exceeds %d bytes", maxFormValueBytes)
	}

	return string(value), nil
}

func readCredentialPart(part io.Reader, bodySize int) (string, error) {
	var value strings.Builder
	value.Grow(bodySize) // allocate once: the quota covers only one copy of the body

	size, err := io.Copy(&value, io.LimitReader(part, api.MaxFileBytes+1))
	switch {
	case err != nil:
		return "", trust.Refuse(trust.Malformed, "cannot read the form")
	case size > api.MaxFileBytes:
		return "", &http.MaxBytesError{Limit: api.MaxFileBytes} // results in a verdict; see newVerifyJob
	}

	return value.String(), nil
}

// isKnownPart reports whether name is that of the credential or of a parameter.
func isKnownPart(name string) bool {
	if name == "credential" {
		return true
	}

	_, err := allParameters.find(name)
	return err == nil
}

// isIdentityEncoding reports whether a transfer encoding leaves the content unchanged.
func isIdentityEncoding(name string) bool {
	switch strings.ToLower(name) {
	case "", "7bit", "8bit", "binary":
		return true
	}

	return false
}
