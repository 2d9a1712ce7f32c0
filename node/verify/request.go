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
	name  string
	field int // index in verdict.Request
	kind  reflect.Kind
}

type parameters []parameter

// allParameters are the fields of verdict.Request other than the credential. lineParameters are
// those that a batch line may set.
var allParameters, lineParameters = func() (all, line parameters) {
	for f := range reflect.TypeFor[verdict.Request]().Fields() {
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		if name == "credential" || name == "-" {
			continue
		}

		p := parameter{name, f.Index[0], f.Type.Kind()}
		all = append(all, p)
		if f.Tag.Get("batch") != "shared" {
			line = append(line, p)
		}
	}

	return all, line
}()

// find returns the named parameter. The error does not repeat name, which may be a misplaced
// credential.
func (ps parameters) find(name string) (parameter, error) {
	if i := slices.IndexFunc(ps, func(p parameter) bool { return p.name == name }); i >= 0 {
		return ps[i], nil
	}

	return parameter{}, trust.Refuse(trust.Malformed, "unknown parameter; want one of %v", ps)
}

func (p parameter) String() string { return p.name }

// set returns in with the parameter set to value. The error does not repeat value.
func (p parameter) set(in verdict.Request, value string) (_ verdict.Request, err error) {
	switch field := reflect.ValueOf(&in).Elem().Field(p.field).Addr().Interface().(type) {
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

	return in, err
}

func parseBool(name, value string) (bool, error) {
	if value != "true" && value != "false" {
		return false, trust.Refuse(trust.Malformed, "%s: want true or false", name)
	}

	return value == "true", nil
}

var errParameters = trust.Refuse(
	trust.Malformed,
	"query parameters are allowed only if the body is the bare credential",
)

// declaredKinds maps the media types that matter to formats.ReadAs to its kinds of file.
var declaredKinds = map[string]string{
	"application/zip":              formats.AsZip,
	"application/x-zip-compressed": formats.AsZip,
	"message/rfc822":               formats.AsMail,
	route.JSONType:                 formats.AsJSON,
	formats.PDFType:                formats.AsPDF,
	"text/html":                    formats.AsHTML,
}

// readVerify parses a verification request: a form, a JSON object, or a bare credential with
// parameters in the query. It keeps no reference to body. The format of a bare credential is
// detected from its bytes, because clients often mislabel files. Its media type is the default of
// the parameter as.
func readVerify(contentType, rawQuery string, body []byte) (verdict.Request, error) {
	kind := contentType
	boundary := ""
	if kind != formats.TextType {
		var params map[string]string
		kind, params, _ = mime.ParseMediaType(contentType)
		boundary = params["boundary"]
	}

	switch kind {
	case formType:
		if rawQuery != "" {
			return verdict.Request{}, errParameters
		}

		return readForm(body, boundary)
	case route.JSONType:
		var in verdict.Request
		err := strictjson.UnmarshalRequest(body, &in)
		if err != nil && (formats.IsSharingResponse(body) || formats.IsReceipt(string(body))) {
			break // JSON that is the input itself
		}

		if rawQuery != "" {
			return verdict.Request{}, errParameters
		}

		if err != nil {
			return verdict.Request{}, route.Malformed("", err)
		}

		if err := checkParameters(in); err != nil {
			return verdict.Request{}, err
		}

		return in, nil
	}

	return withQuery(verdict.Request{Credential: string(body), As: declaredKinds[kind]}, rawQuery)
}

// withQuery returns in with the parameters of a URL query.
func withQuery(in verdict.Request, rawQuery string) (verdict.Request, error) {
	if rawQuery == "" {
		return in, nil
	}

	query, err := url.ParseQuery(rawQuery)
	if err != nil {
		return verdict.Request{}, trust.Refuse(trust.Malformed, "the query cannot be read")
	}

	for i, value := range query["validAt"] {
		query["validAt"][i] = route.RestoreOffsetSign(value)
	}

	return withParameters(in, query)
}

// withParameters returns in with the parameters of a query or form. Each may appear once.
func withParameters(in verdict.Request, given url.Values) (verdict.Request, error) {
	for name, values := range given {
		if len(values) != 1 {
			return verdict.Request{}, trust.Refuse(trust.Malformed, "a parameter appears twice")
		}

		p, err := allParameters.find(name)
		if err != nil {
			return verdict.Request{}, err
		}

		in, err = p.set(in, values[0])
		if err != nil {
			return verdict.Request{}, err
		}
	}

	if err := checkParameters(in); err != nil {
		return verdict.Request{}, err
	}

	return in, nil
}

func checkParameters(in verdict.Request) error {
	if err := in.CheckHolder(); err != nil {
		return err
	}

	if in.NumberType != "" && in.HolderNumber == nil {
		return trust.BadField("numberType", "want holderNumber with it")
	}

	return route.CheckConsistency(in.Consistency)
}
