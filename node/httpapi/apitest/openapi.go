package apitest

import (
	"bytes"
	"encoding/json"
	"fmt"
	"mime"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/google/jsonschema-go/jsonschema"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/httpapi"
)

// A description is the part of the served OpenAPI document that describes responses.
type description struct {
	Paths map[string]map[string]struct {
		Responses map[string]struct{ Content map[string]*bodySchema }
	}
	Components struct{ Schemas map[string]*jsonschema.Schema }
}

type bodySchema struct {
	Schema *jsonschema.Schema

	once     sync.Once
	resolved *jsonschema.Resolved
	err      error
}

var servedDescription = sync.OnceValues(func() (*description, error) {
	d := new(description)
	return d, json.Unmarshal(bytes.ReplaceAll(httpapi.OpenAPI(), []byte("#/components/schemas/"), []byte("#/$defs/")), d)
})

// fitsOpenAPI checks the status, media type and body of a route's response. Front.Send calls it for every response.
func fitsOpenAPI(pattern string, got *httptest.ResponseRecorder) error {
	d, err := servedDescription()
	method, path, isRoute := strings.Cut(pattern, " ")
	if err != nil || !isRoute || path == "/console/" {
		return err
	}
	status := strconv.Itoa(got.Code)
	responses := d.Paths[path][strings.ToLower(method)].Responses
	response, ok := responses[status]
	if !ok && got.Code >= http.StatusBadRequest {
		response, ok = responses["default"]
	}
	if ok && response.Content == nil && got.Body.Len() == 0 {
		return nil
	}
	kind, _, _ := mime.ParseMediaType(got.Header().Get("Content-Type"))
	schema := response.Content[kind]
	if schema == nil {
		return fmt.Errorf("status %s with media type %q is not described", status, kind)
	}
	if kind == api.LinesType {
		return schema.validate(d, slices.Collect(bytes.Lines(got.Body.Bytes()))...)
	}
	return schema.validate(d, got.Body.Bytes())
}

func (b *bodySchema) validate(d *description, texts ...[]byte) error {
	if b.Schema == nil {
		return nil
	}
	b.once.Do(func() {
		b.Schema.Defs = d.Components.Schemas
		b.resolved, b.err = b.Schema.CloneSchemas().Resolve(nil)
	})
	if b.err != nil {
		return b.err
	}
	for _, text := range texts {
		var value any
		if err := json.Unmarshal(text, &value); err != nil {
			return err
		}
		if err := b.resolved.Validate(value); err != nil {
			return err
		}
	}
	return nil
}
