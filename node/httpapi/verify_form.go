package httpapi

import (
	"bytes"
	"errors"
	"io"
	"mime/multipart"
	"net/http"
	"net/url"
	"runtime"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/photo"
	"github.com/hutong-project/hutong/trust/verdict"
)

// MaxFile is the largest file that a question may hold, in bytes, or text around one; the OFD format itself allows more.
const MaxFile = photo.MaxBytes

// maxFiles is how many files are judged at a time: an OFD file may unpack to 128 MiB, a picture to about as much. One core, where there
// are several, is left to all that costs less.
var maxFiles = max(1, min(2, runtime.GOMAXPROCS(0)-1))

// formType is a form as browsers send it: each parameter of Verify a part, the credential among them, as text or file.
const formType = "multipart/form-data"

// Limits of a form, beside that of its credential.
const (
	maxFormParts = 16
	maxFormValue = 2 << 10  // of a parameter
	maxFormFrame = 64 << 10 // of all that is not the credential
)

// readForm reads a question out of a form. Names of parts are not repeated: they may come from anywhere.
func readForm(body []byte, boundary string) (in verdict.Request, err error) {
	if boundary == "" {
		return in, trust.Refuse(trust.Malformed, "the form has no boundary")
	}
	form := multipart.NewReader(bytes.NewReader(body), boundary)
	rest := url.Values{}
	found := false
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
		case found && part.FormName() == "credential":
			return verdict.Request{}, trust.Refuse(trust.Malformed, "the form has two credentials; ask for one at a time")
		case !plainEncoding(part.Header.Get("Content-Transfer-Encoding")):
			return verdict.Request{}, trust.Refuse(trust.Malformed, "a part of the form has a transfer encoding; parts are sent as they are")
		}
		limit := int64(maxFormValue)
		var value strings.Builder
		if part.FormName() == "credential" {
			limit = MaxFile
			value.Grow(len(body)) // at once: one copy of the body is what there is room for
		}
		size, err := io.Copy(&value, io.LimitReader(part, limit+1))
		switch {
		case err != nil:
			return verdict.Request{}, trust.Refuse(trust.Malformed, "the form cannot be read")
		case size > limit && part.FormName() == "credential":
			return verdict.Request{}, &http.MaxBytesError{Limit: limit}
		case size > limit:
			return verdict.Request{}, trust.Refuse(trust.TooLarge, "a part of the form has more than %d bytes", limit)
		case part.FormName() != "credential":
			rest.Add(part.FormName(), value.String())
			continue
		}
		found = true
		in.Credential = value.String()
	}
	if !found {
		return verdict.Request{}, trust.Refuse(trust.Malformed, "the form has no part named credential")
	}
	return withParameters(in, rest)
}

// plainEncoding reports whether a part is sent as it is.
func plainEncoding(name string) bool {
	switch strings.ToLower(name) {
	case "", "7bit", "8bit", "binary":
		return true
	}
	return false
}
