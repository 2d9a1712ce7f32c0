package apitest

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"mime"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/google/jsonschema-go/jsonschema"

	"github.com/hutong-project/hutong/node/server/httpapi"
	"github.com/hutong-project/hutong/node/server/route"
)

// KnownValues is the keyword under which the document lists the values that a member of a response
// has in this release.
const KnownValues = "x-extensible-enum"

// A Description is the part of an OpenAPI document that describes bodies. The document lets responses
// gain members and values. A Description does not, so that tests notice one that is not described.
type Description struct {
	Paths map[string]map[string]struct {
		RequestBody struct{ Content map[string]*bodySchema }
		Responses   map[string]struct{ Content map[string]*bodySchema }
	}
	Components struct{ Schemas map[string]*jsonschema.Schema }

	// bodies has a member for each bodySchema. They are resolved together, because resolving the
	// components again for each would take longer than the tests.
	bodies *jsonschema.Resolved
}

type bodySchema struct {
	Schema *jsonschema.Schema
	Line   *jsonschema.Schema `json:"x-itemSchema"` // of each line of a stream

	member string // in Description.bodies
}

// Describe parses an OpenAPI document. It fails if the JSON or one of its schemas is malformed.
func Describe(document []byte) (*Description, error) {
	d := new(Description)
	closed := strings.NewReplacer(
		"#/components/schemas/",
		"#/$defs/",
		strconv.Quote(KnownValues),
		`"enum"`,
	).Replace(string(document))
	err := json.Unmarshal([]byte(closed), d)
	if err != nil {
		return nil, err
	}

	for _, s := range d.Components.Schemas {
		if s.AdditionalProperties == nil {
			s.AdditionalProperties = &jsonschema.Schema{Not: new(jsonschema.Schema)}
		}
	}

	all := &jsonschema.Schema{Defs: d.Components.Schemas, Properties: map[string]*jsonschema.Schema{}}
	add := func(content map[string]*bodySchema) {
		for _, b := range content {
			b.member = "body" + strconv.Itoa(len(all.Properties))
			all.Properties[b.member] = cmp.Or(b.Line, b.Schema)
		}
	}

	for _, methods := range d.Paths {
		for _, operation := range methods {
			add(operation.RequestBody.Content)
			for _, response := range operation.Responses {
				add(response.Content)
			}
		}
	}

	d.bodies, err = all.Resolve(nil)
	return d, err
}

var servedDescription = sync.OnceValues(func() (*Description, error) { return Describe(httpapi.OpenAPI()) })

// fitsOpenAPI checks the status, media type and body of a route's response. Front.Send calls it for
// every response.
func fitsOpenAPI(pattern string, got *httptest.ResponseRecorder) error {
	d, err := servedDescription()
	if _, path, isRoute := strings.Cut(pattern, " "); err != nil || !isRoute || path == "/console/" {
		return err
	}

	kind, _, _ := mime.ParseMediaType(got.Header().Get("Content-Type"))
	return d.FitsResponse(pattern, got.Code, kind, got.Body.Bytes())
}

// FitsRequest checks the JSON body of a request to a route.
func (d *Description) FitsRequest(pattern string, body []byte) error {
	method, path, _ := strings.Cut(pattern, " ")
	schema := d.Paths[path][strings.ToLower(method)].RequestBody.Content[route.JSONType]
	if schema == nil {
		return errors.New("no JSON request is described")
	}

	return schema.validate(d, body)
}

// FitsResponse checks the status, media type and body of a route's response.
func (d *Description) FitsResponse(pattern string, code int, kind string, body []byte) error {
	method, path, _ := strings.Cut(pattern, " ")
	responses := d.Paths[path][strings.ToLower(method)].Responses
	response, ok := responses[strconv.Itoa(code)]
	if !ok && code >= http.StatusBadRequest {
		response, ok = responses["default"]
	}

	if ok && response.Content == nil && len(body) == 0 {
		return nil
	}

	switch schema := response.Content[kind]; {
	case schema == nil:
		return fmt.Errorf("status %d with media type %q is not described", code, kind)
	case schema.Line != nil:
		return schema.validate(d, slices.Collect(bytes.Lines(body))...)
	case schema.Schema.Type == "string": // text or bytes
		return nil
	default:
		return schema.validate(d, body)
	}
}

func (b *bodySchema) validate(d *Description, texts ...[]byte) error {
	for _, text := range texts {
		var value any
		if err := json.Unmarshal(text, &value); err != nil {
			return err
		}

		if err := d.bodies.Validate(map[string]any{b.member: value}); err != nil {
			return err
		}
	}

	return nil
}
