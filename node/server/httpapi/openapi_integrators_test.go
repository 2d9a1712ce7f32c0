package httpapi_test

import (
	"encoding/json"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/testbed/apitest"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const integratorsFile = "openapi_integrators.json"

// provisionalIntegratorRoutes lists what the served document has in addition to the stable routes and
// the dialects: the routes that the guides for integrators name.
var provisionalIntegratorRoutes = []string{
	"GET /v1/consents",
	"GET /v1/feed/{province}",
	"GET /v1/objections",
	"GET /v1/objections/{id}",
	"GET /v1/openapi.json",
	"POST /v1/consents/{id}",
	"POST /v1/credentials/uses",
	"POST /v1/holder-codes",
	"POST /v1/identity-checks",
	"POST /v1/objections",
	"POST /v1/objections/{id}/steps",
	"POST /v1/queries",
	"POST /v1/receipts/check",
	"POST /v1/status-drafts",
	"POST /v1/status-proposals",
	"POST /v1/verify/pages/{number}",
	"POST /v1/verify/receipt",
}

// holderParameters still work in a URL, but are described only in bodies, because URLs are logged.
var holderParameters = []string{"holderName", "holderNumber", "numberType"}

// selectForIntegrators returns the served part of the full OpenAPI document.
func selectForIntegrators(fullText []byte) []byte {
	var d object
	trusttest.Must(0, json.Unmarshal(fullText, &d))

	paths := object{}
	usedTags := map[any]bool{}
	for path, methods := range d["paths"].(object) {
		for method, value := range methods.(object) {
			operation := value.(object)
			isNamed := slices.Contains(provisionalIntegratorRoutes, strings.ToUpper(method)+" "+path)
			if !isNamed && operation["x-stability"] != "stable" && sharingPaths()[path] == nil {
				delete(methods.(object), method)
				continue
			}

			deleteItems(operation, "security", func(way object) bool { return way["session"] != nil })
			deleteItems(operation, "parameters", func(parameter object) bool {
				return slices.Contains(holderParameters, parameter["name"].(string))
			})

			paths[path] = methods
			usedTags[operation["tags"].([]any)[0]] = true
		}
	}

	d["paths"] = paths
	deleteItems(d, "tags", func(tag object) bool { return !usedTags[tag["name"]] })

	// The schemas stay in their original text, which keeps their members in order.
	var ordered struct {
		Components struct{ Schemas map[string]json.RawMessage }
	}
	trusttest.Must(0, json.Unmarshal(fullText, &ordered))

	components := d["components"].(object)
	usedSchemas := object{}
	addReferencedSchemas(usedSchemas, ordered.Components.Schemas, paths)
	components["schemas"] = usedSchemas
	delete(components["securitySchemes"].(object), "session")
	return append(trusttest.Must(json.MarshalIndent(d, "", " ")), '\n')
}

// deleteItems removes objects from the list parent[name], if that exists.
func deleteItems(parent object, name string, isUnwanted func(object) bool) {
	if items, ok := parent[name].([]any); ok {
		parent[name] = slices.DeleteFunc(items, func(item any) bool { return isUnwanted(item.(object)) })
	}
}

var schemaReferencePattern = regexp.MustCompile(`#/components/schemas/(\w+)`)

// addReferencedSchemas copies the schemas that value refers to, directly or not, from all to used.
func addReferencedSchemas(used object, all map[string]json.RawMessage, value any) {
	for _, match := range schemaReferencePattern.FindAllSubmatch(trusttest.Must(json.Marshal(value)), -1) {
		if name := string(match[1]); used[name] == nil {
			used[name] = all[name]
			addReferencedSchemas(used, all, all[name])
		}
	}
}

func TestServedDocumentIsForIntegrators(t *testing.T) {
	server := apitest.SharedWorld(t).NewServer(t)
	response := server.Send(apitest.Request{Method: http.MethodGet, Path: "/v1/openapi.json"})
	var d document
	if err := json.Unmarshal(response.Body.Bytes(), &d); err != nil {
		t.Fatal(err)
	}

	operations := d.operations()
	routePattern := regexp.MustCompile(`(GET|POST) /v1/[\w/{}.-]+`)
	for _, page := range []string{
		"docs/integrate/http.md",
		"docs/integrate/stores.md",
		"docs/reference/api.md",
		"docs/reference/services.md",
	} {
		text := string(trusttest.Must(os.ReadFile("../../../" + page)))
		for _, named := range routePattern.FindAllString(text, -1) {
			if _, ok := operations[strings.Replace(named, "/pages/1", "/pages/{number}", 1)]; !ok {
				t.Errorf("%s names %s; add it to provisionalIntegratorRoutes", page, named)
			}
		}
	}

	for name, operation := range operations {
		if strings.HasSuffix(operation.Description, "token: operator") {
			t.Errorf("%s is only for operators", name)
		}

		if d.parameter(name, "holderNumber").Name != "" {
			t.Errorf("%s offers the holder's number in the URL", name)
		}
	}
}
