package verify

import (
	"fmt"
	"mime"
	"net/url"
	"reflect"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A parameter is a field of verdict.Request under its JSON name.
type parameter struct {
	name       string
	fieldIndex int // index in verdict.Request
	kind       reflect.Kind
}

type parameters []parameter

// allParameters are the fields of verdict.Request other than the credential. lineParameters are
// those that a batch line may set.
var allParameters, lineParameters = func() (all, perLine parameters) {
	for f := range reflect.TypeFor[verdict.Request]().Fields() {
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		if name == "credential" || name == "-" {
			continue
		}

		p := parameter{name, f.Index[0], f.Type.Kind()}
		all = append(all, p)
		if f.Tag.Get("batch") != "shared" {
			perLine = append(perLine, p)
		}
	}

	return all, perLine
}()

// find returns the named parameter. The error does not quote name, which may be a misplaced
// credential.
func (ps parameters) find(name string) (parameter, error) {
	if i := slices.IndexFunc(ps, func(p parameter) bool { return p.name == name }); i >= 0 {
		return ps[i], nil
	}

	return parameter{}, trust.Refuse(trust.Malformed, "unknown parameter; expected one of %v", ps)
}

func (p parameter) String() string { return p.name }

// set returns req with the parameter set to value. The error does not quote value.
func (p parameter) set(req verdict.Request, value string) (_ verdict.Request, err error) {
	switch field := reflect.ValueOf(&req).Elem().Field(p.fieldIndex).Addr().Interface().(type) {
	case *string:
		*field = value
	case **string:
		*field = new(value)
	case *uint64:
		*field, err = route.ParseIndex(value)
	case *bool:
		*field, err = parseBool(p.name, value)
	case *trust.Time:
		*field, err = trust.ParseRFC3339(value)
		err = route.Malformed(p.name, err)
	default:
		err = fmt.Errorf("parameter %s has the unsupported type %T", p.name, field)
	}

	return req, err
}

func parseBool(name, value string) (bool, error) {
	if value != "true" && value != "false" {
		return false, trust.Refuse(trust.Malformed, "%s: must be true or false", name)
	}

	return value == "true", nil
}

var errQueryNotAllowed = trust.Refuse(trust.Malformed,
	"query parameters are allowed only if the body is the bare credential")

// fileKindsByMediaType maps the media types that matter to formats.ReadAs to its kinds of file.
var fileKindsByMediaType = map[string]string{
	"application/zip":              formats.AsZip,
	"application/x-zip-compressed": formats.AsZip,
	"message/rfc822":               formats.AsMail,
	route.JSONMediaType:            formats.AsJSON,
	formats.PDFType:                formats.AsPDF,
	"text/html":                    formats.AsHTML,
}

// parseVerifyRequest parses a verification request: a form, a JSON object, or a bare credential
// with parameters in the query. It keeps no reference to body. The format of a bare credential is
// detected from its bytes, because clients often mislabel files. The media type provides the
// default for the "as" parameter.
func parseVerifyRequest(contentType, rawQuery string, body []byte) (verdict.Request, error) {
	mediaType := contentType
	boundary := ""
	if mediaType != formats.TextType {
		var params map[string]string
		mediaType, params, _ = mime.ParseMediaType(contentType)
		boundary = params["boundary"]
	}

	switch mediaType {
	case formMediaType:
		if rawQuery != "" {
			return verdict.Request{}, errQueryNotAllowed
		}

		return readForm(body, boundary)
	case route.JSONMediaType:
		var req verdict.Request
		err := strictjson.UnmarshalRequest(body, &req)
		if err != nil && (formats.IsSharingResponse(body) || formats.IsReceipt(string(body))) {
			break // the JSON is itself the input to verify
		}

		if rawQuery != "" {
			return verdict.Request{}, errQueryNotAllowed
		}

		if err != nil {
			return verdict.Request{}, route.Malformed("", err)
		}

		if err := checkParameters(req); err != nil {
			return verdict.Request{}, err
		}

		return req, nil
	}

	return withURLQuery(verdict.Request{Credential: string(body), As: fileKindsByMediaType[mediaType]}, rawQuery)
}

// withURLQuery returns req with the parameters of a URL query.
func withURLQuery(req verdict.Request, rawQuery string) (verdict.Request, error) {
	if rawQuery == "" {
		return req, nil
	}

	query, err := url.ParseQuery(rawQuery)
	if err != nil {
		return verdict.Request{}, trust.Refuse(trust.Malformed, "cannot parse the URL query")
	}

	for i, value := range query["validAt"] {
		query["validAt"][i] = route.RestoreOffsetSign(value)
	}

	return withParameters(req, query)
}

// withParameters returns req with the parameters of a query or form. Each may appear once.
func withParameters(req verdict.Request, params url.Values) (verdict.Request, error) {
	for name, values := range params {
		if len(values) != 1 {
			return verdict.Request{}, trust.Refuse(trust.Malformed, "a parameter appears more than once")
		}

		p, err := allParameters.find(name)
		if err != nil {
			return verdict.Request{}, err
		}

		req, err = p.set(req, values[0])
		if err != nil {
			return verdict.Request{}, err
		}
	}

	if err := checkParameters(req); err != nil {
		return verdict.Request{}, err
	}

	return req, nil
}

func checkParameters(req verdict.Request) error {
	if err := req.CheckHolder(); err != nil {
		return err
	}

	if req.NumberType != "" && req.HolderNumber == nil {
		return trust.BadField("numberType", "must be used together with holderNumber")
	}

	return route.CheckConsistencyLevel(req.Consistency)
}
