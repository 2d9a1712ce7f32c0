package httpapi_test

import (
	"cmp"
	"encoding/json"
	"reflect"
	"strings"
	"testing"

	"github.com/google/jsonschema-go/jsonschema"

	"github.com/hutong-project/hutong/node/server/httpapi"
	"github.com/hutong-project/hutong/node/server/route"
)

const problemType = "application/problem+json"

// untypedContent describes a body without a Go type. Generators of clients need a schema for every
// media type.
func untypedContent(kind string) object {
	binary := object{"type": "string", "format": "binary"}
	switch kind {
	case route.JSONMediaType:
		return object{"schema": object{}}
	case "multipart/form-data": // only verifications take a form
		return object{"schema": object{
			"type":        "object",
			"required":    []string{"credential"},
			"properties":  object{"credential": binary},
			"description": "With a form or JSON, send the parameters in the body. The URL must not have a query then.",
		}}
	}

	return object{"schema": binary}
}

// addFormParameters adds the members of a verification's request to the form in content, if there is
// one.
func addFormParameters(content object, request *jsonschema.Schema) {
	form, hasForm := content["multipart/form-data"].(object)
	if !hasForm {
		return
	}

	parts := form["schema"].(object)["properties"].(object)
	for name, schema := range request.Properties {
		if parts[name] == nil {
			parts[name] = schema
		}
	}
}

// contentOf describes a body in several media types, and as JSON of the type of value unless that
// is nil. example may be nil.
func contentOf(kinds string, value any, example json.RawMessage) object {
	content := object{}
	for kind := range strings.FieldsSeq(kinds) {
		content[kind] = untypedContent(kind)
	}

	if value != nil {
		body := object{"schema": refTo(value)}
		if example != nil {
			body["example"] = example
		}

		content[route.JSONMediaType] = body
	}

	return content
}

// successContent describes the body of a route's success.
func successContent(r route.Route, example json.RawMessage) object {
	if r.Response == nil || strings.Contains(cmp.Or(r.ResponseMediaTypes, route.JSONMediaType), route.JSONMediaType) {
		return contentOf(r.ResponseMediaTypes, r.Response, example)
	}

	stream := untypedContent(r.ResponseMediaTypes)
	stream["x-itemSchema"] = refTo(r.Response) // OpenAPI 3.2 calls it itemSchema
	return object{r.ResponseMediaTypes: stream}
}

// allowNewMembers opens the schemas of all types in responses, so that a generated client survives
// a newer node. Types that occur only in requests stay closed, as the node's parser is.
func allowNewMembers(all map[string]*jsonschema.Schema, responses []reflect.Type) {
	for _, x := range namedTypes(responses) {
		all[x.Name()].AdditionalProperties = nil
	}
}

// In the OpenAPI document, request schemas set additionalProperties to false. Response schemas omit
// it and have no enum, so that generated clients accept a later release's responses.
func TestOnlyResponsesAllowNewMembers(t *testing.T) {
	var d struct {
		Components struct{ Schemas map[string]map[string]any }
	}
	if err := json.Unmarshal(httpapi.OpenAPI(), &d); err != nil {
		t.Fatal(err)
	}

	for name, want := range map[string]any{
		"Verdict": nil,
		"Reason":  nil,
		"Problem": nil,
		"Request": false,
		"Events":  false,
	} {
		if got := d.Components.Schemas[name]["additionalProperties"]; got != want || d.Components.Schemas[name] == nil {
			t.Errorf("additionalProperties of %s = %v, want %v", name, got, want)
		}
	}

	for name, s := range d.Components.Schemas {
		if text, _ := json.Marshal(s); s["additionalProperties"] == nil && strings.Contains(string(text), `"enum":`) {
			t.Errorf("%s is part of a response, and forbids new values", name)
		}
	}
}
