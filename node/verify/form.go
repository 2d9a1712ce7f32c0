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

// maxFiles limits the files judged at a time. It leaves one core for cheaper requests.
func maxFiles() int { return limit.MaxConcurrentFiles(runtime.GOMAXPROCS(0) - 1) }

// formType is the media type of a browser form. The credential, as text or file, and each parameter
// are one part.
const formType = "multipart/form-data"

// MaxFormFrame bounds the bytes of a form other than the credential.
const MaxFormFrame = 64 << 10

// Limits of the parts of a form.
const (
	maxFormParts = 24
	maxFormValue = 2 << 10 // bytes per parameter
)

// readForm parses a form. Errors do not repeat the names of parts, which are untrusted input.
func readForm(body []byte, boundary string) (in verdict.Request, err error) {
	if boundary == "" {
		return in, trust.Refuse(trust.Malformed, "the form has no boundary")
	}

	form := multipart.NewReader(bytes.NewReader(body), boundary)
	params := url.Values{}
	hasCredential := false
	for parts := 0; ; parts++ {
		part, err := form.NextRawPart()
		if errors.Is(err, io.EOF) {
			break
		}

		switch {
		case err != nil:
			return verdict.Request{}, trust.Refuse(trust.Malformed, "the form cannot be read")
		case parts == maxFormParts:
			return verdict.Request{}, trust.Refuse(trust.Malformed, "the form has more than %d parts", maxFormParts)
		case hasCredential && part.FormName() == "credential":
			return verdict.Request{}, trust.Refuse(trust.Malformed, "the form has two credentials; send one at a time")
		case !isKnownPart(part.FormName()):
			// The name is checked before the size, because a misnamed file exceeds maxFormValue.
			return verdict.Request{}, trust.Refuse(
				trust.Malformed,
				"the form has an unknown part; the file or code must be named credential, and a parameter one of %v",
				allParameters,
			)
		case !plainEncoding(part.Header.Get("Content-Transfer-Encoding")):
			return verdict.Request{}, trust.Refuse(
				trust.Malformed,
				"a part of the form has a transfer encoding; send parts unencoded",
			)
		}

		if part.FormName() != "credential" {
			value, err := readParameterPart(part)
			if err != nil {
				return verdict.Request{}, err
			}

			params.Add(part.FormName(), value)
			continue
		}

		in.Credential, err = readCredentialPart(part, len(body))
		if err != nil {
			return verdict.Request{}, err
		}

		hasCredential = true
		kind, _, _ := strings.Cut(part.Header.Get("Content-Type"), ";")
		in.As = cmp.Or(strings.TrimPrefix(path.Ext(part.FileName()), "."), declaredKinds[kind])
	}

	if !hasCredential {
		return verdict.Request{}, trust.Refuse(trust.Malformed, "the form has no part named credential")
	}

	return withParameters(in, params)
}

func readParameterPart(part io.Reader) (string, error) {
	value, err := io.ReadAll(io.LimitReader(part, maxFormValue+1))
	switch {
	case err != nil:
		return "", trust.Refuse(trust.Malformed, "the form cannot be read")
	case len(value) > maxFormValue:
		return "", trust.Refuse(trust.TooLarge, "a part of the form has more than %d bytes", maxFormValue)
	}

	return string(value), nil
}

func readCredentialPart(part io.Reader, bodySize int) (string, error) {
	var value strings.Builder
	value.Grow(bodySize) // allocate once: the quota covers only one copy of the body

	size, err := io.Copy(&value, io.LimitReader(part, api.MaxFileBytes+1))
	switch {
	case err != nil:
		return "", trust.Refuse(trust.Malformed, "the form cannot be read")
	case size > api.MaxFileBytes:
		return "", &http.MaxBytesError{Limit: api.MaxFileBytes} // gets a verdict: see inquiryOf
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

// plainEncoding reports whether a transfer encoding leaves the content unchanged.
func plainEncoding(name string) bool {
	switch strings.ToLower(name) {
	case "", "7bit", "8bit", "binary":
		return true
	}

	return false
}
