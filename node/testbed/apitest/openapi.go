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

// KnownValuesKeyword is the keyword under which the document lists the values that a member of a
// response has in this release.
const KnownValuesKeyword = "x-extensible-enum"

// A Spec is the part of an OpenAPI document that describes bodies. The document allows responses to
// gain members and values. A Spec does not, so that tests notice any member or value that is not
// described.
type Spec struct {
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
	Line   *jsonschema.Schema `json:"x-itemSchema"` // the schema of each line of a stream

	member string // its name in Spec.bodies
}

// ParseSpec parses an OpenAPI document. It fails if the JSON or one of its schemas is malformed.
func ParseSpec(document []byte) (*Spec, error) {
	spec := new(Spec)
	strictDocument := strings.NewReplacer("#/components/schemas/", "#/$defs/", strconv.Quote(KnownValuesKeyword),
		`"enum"`).Replace(string(document))
	err := json.Unmarshal([]byte(strictDocument), spec)
	if err != nil {
		return nil, err
	}

	for _, s := range spec.Components.Schemas {
		if s.AdditionalProperties == nil {
			s.AdditionalProperties = &jsonschema.Schema{Not: new(jsonschema.Schema)}
		}
	}

	combinedSchema := &jsonschema.Schema{Defs: spec.Components.Schemas, Properties: map[string]*jsonschema.Schema{}}
	add := func(content map[string]*bodySchema) {
		for _, b := range content {
			b.member = "body" + strconv.Itoa(len(combinedSchema.Properties))
			combinedSchema.Properties[b.member] = cmp.Or(b.Line, b.Schema)
		}
	}

	for _, methods := range spec.Paths {
		for _, operation := range methods {
			add(operation.RequestBody.Content)
			for _, response := range operation.Responses {
				add(response.Content)
			}
		}
	}

	spec.bodies, err = combinedSchema.Resolve(nil)
	return spec, err
}

var servedSpec = sync.OnceValues(func() (*Spec, error) { return ParseSpec(httpapi.OpenAPI()) })

// checkAgainstOpenAPI checks the status, media type and body of a route's response. TestServer.Send
// calls it for every response.
func checkAgainstOpenAPI(pattern string, response *httptest.ResponseRecorder) error {
	spec, err := servedSpec()
	if _, path, isRoute := strings.Cut(pattern, " "); err != nil || !isRoute || path == "/console/" {
		return err
	}

	mediaType, _, _ := mime.ParseMediaType(response.Header().Get("Content-Type"))
	return spec.ValidateResponse(pattern, response.Code, mediaType, response.Body.Bytes())
}

// ValidateRequest checks the JSON body of a request to a route.
func (s *Spec) ValidateRequest(pattern string, body []byte) error {
	method, path, _ := strings.Cut(pattern, " ")
	schema := s.Paths[path][strings.ToLower(method)].RequestBody.Content[route.JSONMediaType]
	if schema == nil {
		return errors.New("no JSON request is described")
	}

	return schema.validate(s, body)
}

// ValidateResponse checks the status, media type and body of a route's response.
func (s *Spec) ValidateResponse(pattern string, code int, mediaType string, body []byte) error {
	method, path, _ := strings.Cut(pattern, " ")
	responses := s.Paths[path][strings.ToLower(method)].Responses
	response, ok := responses[strconv.Itoa(code)]
	if !ok && code >= http.StatusBadRequest {
		response, ok = responses["default"]
	}

	if ok && response.Content == nil && len(body) == 0 {
		return nil
	}

	switch schema := response.Content[mediaType]; {
	case schema == nil:
		return fmt.Errorf("status %d with media type %q is not described", code, mediaType)
	case schema.Line != nil:
		return schema.validate(s, slices.Collect(bytes.Lines(body))...)
	case schema.Schema.Type == "string": // text or bytes
		return nil
	default:
		return schema.validate(s, body)
	}
}

func (b *bodySchema) validate(spec *Spec, texts ...[]byte) error {
	for _, text := range texts {
		var value any
		if err := json.Unmarshal(text, &value); err != nil {
			return err
		}

		if err := spec.bodies.Validate(map[string]any{b.member: value}); err != nil {
			return err
		}
	}

	return nil
}
