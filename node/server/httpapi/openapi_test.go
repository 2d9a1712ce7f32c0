package httpapi_test

import (
	"bytes"
	"encoding/json"
	"flag"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/jsonschema-go/jsonschema"

	"github.com/hutong-project/hutong/node"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/node/testbed/apitest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

var writeOpenAPI = flag.Bool("openapi", false, "regenerate openapi.json")

const openAPIFile = "openapi.json"

// leafSchemas returns the schemas of the types that encode as text.
func leafSchemas() map[reflect.Type]*jsonschema.Schema {
	text := func(pattern, description string) *jsonschema.Schema {
		return &jsonschema.Schema{Type: "string", Pattern: pattern, Description: description}
	}

	hash := text("^[0-9a-f]{64}$", "SM3, 64 lower-case hexadecimal digits")
	words := func(all ...any) *jsonschema.Schema { // not enum: a generated client would refuse a later node's value
		return &jsonschema.Schema{Type: "string", Extra: object{apitest.KnownValuesKeyword: all}}
	}

	var statuses []any
	for s := range statuslog.Status(255) {
		if s.IsKnown() || s == statuslog.StatusInDoubt || s == statuslog.StatusExpired {
			statuses = append(statuses, s.String())
		}
	}

	return map[reflect.Type]*jsonschema.Schema{
		reflect.TypeFor[trust.Time](): {
			Type:        "string",
			Format:      "date-time",
			Description: "RFC 3339; a response has UTC and whole seconds",
			Examples:    []any{trust.Time(1795334400)},
		},
		reflect.TypeFor[trust.Province]():   text("^[1-9][0-9]{5}$", "six digits such as 310000"),
		reflect.TypeFor[trust.Digest]():     hash,
		reflect.TypeFor[trust.KeyID]():      hash,
		reflect.TypeFor[trust.Subject]():    hash,
		reflect.TypeFor[sm2sig.PublicKey](): text("", "SubjectPublicKeyInfo, DER in base64"),
		reflect.TypeFor[api.LineID](): {
			Types:       []string{"string", "number"},
			Description: "copied from the request line",
		},
		reflect.TypeFor[[]byte]():           text("", "base64"),
		reflect.TypeFor[json.RawMessage]():  {},
		reflect.TypeFor[statuslog.Status](): words(statuses...),
		reflect.TypeFor[verdict.Result](): words(
			verdict.Valid,
			verdict.Invalid,
			verdict.Indeterminate,
			verdict.NotRead,
		),
		reflect.TypeFor[verdict.Outcome](): words(
			verdict.Skipped,
			verdict.Passed,
			verdict.Unknown,
			verdict.Unread,
			verdict.Failed,
		),
	}
}

// namedTypes returns the structs that the roots are made of.
func namedTypes(roots []reflect.Type) (named []reflect.Type) {
	known := leafSchemas()
	var walk func(reflect.Type)
	walk = func(x reflect.Type) {
		if known[x] != nil {
			return
		}

		switch x.Kind() {
		case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
			walk(x.Elem())
		case reflect.Struct:
			if slices.Contains(named, x) {
				return
			}

			named = append(named, x)
			for field := range x.Fields() {
				if field.IsExported() && field.Tag.Get("json") != "-" {
					walk(field.Type)
				}
			}
		}
	}

	for _, x := range roots {
		walk(x)
	}

	return named
}

// buildSchemas returns the schema of each named type. References have the form #/$defs/NAME.
func buildSchemas(t *testing.T, roots []reflect.Type) map[string]*jsonschema.Schema {
	named := namedTypes(roots)
	describe := newDescriber(t, named)
	all := map[string]*jsonschema.Schema{}
	for _, x := range named {
		if all[x.Name()] != nil {
			t.Fatalf("two types are called %s", x.Name())
		}

		others := leafSchemas()
		for _, y := range named {
			if y != x {
				others[y] = &jsonschema.Schema{Ref: "#/$defs/" + y.Name()}
			}
		}

		s, err := jsonschema.ForType(x, &jsonschema.ForOptions{TypeSchemas: others})
		if err != nil {
			t.Fatal(err)
		}

		removeNullTypes(s)
		s.Description = describe.ofType(x)
		for field := range x.Fields() {
			text := describe.ofField(x, field.Name)
			if p := s.Properties[jsonName(x, field.Name)]; p != nil && text != "" {
				p.Description = text
			}
		}

		all[x.Name()] = s
	}

	return all
}

// removeNullTypes removes null from all types, because absent values are omitted. It also spells
// out what generators of clients cannot read: a list of types, and the schema true.
func removeNullTypes(s *jsonschema.Schema) {
	if s == nil {
		return
	}

	if reflect.ValueOf(*s).IsZero() {
		s.Description = "any JSON value"
	}

	s.Types = slices.DeleteFunc(s.Types, func(x string) bool { return x == "null" })
	switch len(s.Types) {
	case 0:
		s.Types = nil
	case 1:
		s.Type = s.Types[0]
		s.Types = nil
	default:
		for _, x := range s.Types {
			s.OneOf = append(s.OneOf, &jsonschema.Schema{Type: x})
		}

		s.Types = nil
	}

	removeNullTypes(s.Items)
	if a := s.AdditionalProperties; a != nil && a.Not == nil {
		removeNullTypes(a)
	}

	for _, p := range s.Properties {
		removeNullTypes(p)
	}
}

func refTo(v any) map[string]any {
	x := reflect.TypeOf(v)
	if x.Kind() == reflect.Slice {
		return map[string]any{
			"type":  "array",
			"items": map[string]any{"$ref": "#/components/schemas/" + x.Elem().Name()},
		}
	}

	return map[string]any{"$ref": "#/components/schemas/" + x.Name()}
}

type object = map[string]any

// generateOpenAPI returns the description of all routes, in OpenAPI 3.1.
func generateOpenAPI(t *testing.T, examplesByRoute exchanges) []byte {
	requests := []reflect.Type{}
	answers := []reflect.Type{reflect.TypeFor[api.Problem]()}
	verifyRequest := buildSchemas(t, []reflect.Type{reflect.TypeFor[verdict.Request]()})["Request"]
	paths := sharingPaths()
	for _, r := range node.Routes() {
		if r.Match != nil { // see sharingPaths
			continue
		}

		method, path, _ := strings.Cut(r.Pattern, " ")
		id := strings.ToLower(method) +
			strings.NewReplacer("/v1", "", "/", "-", ".", "-", "{", "", "}", "").Replace(path)
		operation := object{
			"operationId":  id,
			"summary":      r.SummaryEN,
			"x-summary-zh": r.SummaryZH,
			"tags":         []string{tagOf(path)},
		}
		parameters := queryParameters(t, r, verifyRequest)
		for _, m := range regexp.MustCompile(`\{(\w+)\}`).FindAllStringSubmatch(path, -1) {
			parameters = append(parameters, object{
				"name":     m[1],
				"in":       "path",
				"required": true,
				"schema":   object{"type": "string"},
			})
		}

		if r.OptionalHeader != "" {
			parameters = append(parameters, object{
				"name":   r.OptionalHeader,
				"in":     "header",
				"schema": object{"type": "string"},
			})
		}

		if parameters != nil {
			operation["parameters"] = parameters
		}

		if r.Request != nil {
			requests = append(requests, reflect.TypeOf(r.Request))
		}

		if r.Response != nil {
			answers = append(answers, reflect.TypeOf(r.Response))
		}

		if body := contentOf(r.RequestMediaTypes, r.Request, examplesByRoute[r.Pattern].Request); len(body) > 0 {
			addFormParameters(body, verifyRequest)
			operation["requestBody"] = object{"required": true, "content": body}
		}

		operation["responses"] = responsesOf(r, successContent(r, examplesByRoute[r.Pattern].Response))
		if r.RequiredToken != "" {
			operation["security"] = securityOf(r)
			if r.RequiredToken != "session" && r.RequiredToken != "join token" {
				operation["security"] = append(securityOf(r), certificateSecurity...)
			}

			operation["description"] = "访问令牌 Access token: " + r.RequiredToken
		}

		if r.OptionalToken != "" {
			operation["security"] = slices.Concat([]object{{}}, securityOf(r), certificateSecurity)
			operation["description"] = "可选的访问令牌 Optional access token: " + r.OptionalToken
		}

		if paths[path] == nil {
			paths[path] = object{}
		}

		paths[path].(object)[strings.ToLower(method)] = operation
	}

	all := buildSchemas(t, append(requests, answers...))
	allowNewMembers(all, answers)
	if x, found := examplesByRoute[refusalExample]; found {
		all["Problem"].Examples = []any{x.Response}
	}

	promised := readStableList(t)
	promised.markOperations(paths)
	promised.markMembers(all)

	components, err := json.Marshal(all)
	if err != nil {
		t.Fatal(err)
	}

	var tags []object
	for _, tag := range openAPITags {
		tags = append(tags, object{"name": tag.en, "x-name-zh": tag.zh})
	}

	text, err := json.MarshalIndent(object{
		"openapi": "3.1.0",
		"info": object{
			"title":   "Hutong 互通",
			"version": "1",
			"description": "docs/integrate/http.md explains the API, and docs/formats/http.md lists the error codes. " +
				"x-stability says whether an operation is stable through 1.x, and marks the provisional " +
				"parameters and members of the stable ones; see docs/reference/stability.md.",
		},
		"paths": paths,
		"tags":  tags,
		"components": object{
			"schemas": json.RawMessage(bytes.ReplaceAll(
				components,
				[]byte("#/$defs/"),
				[]byte("#/components/schemas/"),
			)),
			"securitySchemes": object{
				"token": object{"type": "http", "scheme": "bearer"},
				"signature": object{
					"type":        "apiKey",
					"in":          "header",
					"name":        "Signature",
					"description": "RFC 9421 with SM2, with Signature-Input and Content-Digest; see docs/formats/signed-request.md",
				},
				"tlcp": object{
					"type":        "apiKey",
					"in":          "header",
					"name":        api.LoginHeader,
					"description": "The value tlcp, together with an enrolled TLCP client certificate",
				},
				"session": object{
					"type":        "apiKey",
					"in":          "header",
					"name":        api.SessionHeader,
					"description": "SessionUser.id, together with the session cookie",
				},
			},
		},
	}, "", " ")
	if err != nil {
		t.Fatal(err)
	}

	return append(text, '\n')
}

// TestOpenAPI checks that openapi.json matches the routes of a node and their types.
func TestOpenAPI(t *testing.T) {
	text := generateOpenAPI(t, loadExamples(t))
	for file, want := range map[string][]byte{openAPIFile: text, integratorsFile: selectForIntegrators(text)} {
		if *writeOpenAPI {
			if err := os.WriteFile(file, want, 0o644); err != nil {
				t.Fatal(err)
			}
		}

		if stored, err := os.ReadFile(file); err != nil || !bytes.Equal(stored, want) {
			t.Errorf("%s is out of date (%v); regenerate it: go generate ./node/server/httpapi", file, err)
		}
	}

	var d document
	if err := json.Unmarshal(text, &d); err != nil {
		t.Fatal(err)
	}

	t.Run("stability marks match stability.md", d.testStabilityMarksMatchDocs)
	t.Run("each query parameter has a type and a description", d.testQueryParametersAreDescribed)
	t.Run("descriptions contain no Go identifiers", d.testDescriptionsHaveNoGoNames)
}

// A document is what the tests read of openapi.json.
type document struct {
	Paths      map[string]map[string]specElement
	Components struct{ Schemas map[string]specElement }
}

// A specElement is an operation, a parameter, a schema or a member.
type specElement struct {
	Name, In, Description string
	Stability             string `json:"x-stability"`
	Schema                struct{ Type, Format string }
	Parameters            []specElement
	Properties            map[string]specElement
}

// operations returns the operations by the pattern of their route.
func (d document) operations() map[string]specElement {
	all := map[string]specElement{}
	for path, methods := range d.Paths {
		for method, operation := range methods {
			all[strings.ToUpper(method)+" "+path] = operation
		}
	}

	return all
}

// parameter returns a parameter of an operation, or zero.
func (d document) parameter(pattern, name string) specElement {
	for _, p := range d.operations()[pattern].Parameters {
		if p.Name == name {
			return p
		}
	}

	return specElement{}
}

// openAPITags groups the routes. A route belongs to the first group that matches its path.
var openAPITags = []struct{ zh, en, paths string }{
	{"核验", "Verification", "^/v1/verify"},
	{"跨省服务", "Services", "^/v1/(queries|identity|holder|consents|objections)"},
	{"现有共享接口", "GB/T 36906 and CertShare", "^/(license|CertShare|ChannelVerify|gb)/"},
	{"证照状态", "Credential status", "^/v1/(credentials|status|feed|crls|subject|approval|proposal|authorit)"},
	{"信任清单与各省互通", "Lists and federation", "^/v1/(national|trust|heads|federation|files)"},
	{"登录", "Sessions", "^/v1/session"},
	{"节点与集群", "Node and cluster", ""},
}

func tagOf(path string) string {
	i := 0
	for !regexp.MustCompile(openAPITags[i].paths).MatchString(path) {
		i++
	}

	return openAPITags[i].en
}

// certificateSecurity lists the ways in which an enrolled certificate replaces a token.
var certificateSecurity = []object{{"signature": []string{}}, {"tlcp": []string{}}}

// securityOf returns the alternative ways to authorize a route that has a token.
func securityOf(r route.Route) []object {
	token := object{"token": []string{}}
	session := object{"session": []string{}}
	switch {
	case r.RequiredToken == "session":
		return []object{session}
	case r.RequiredToken == "any" || r.RequiredToken == "join token":
		return []object{token}
	case strings.HasSuffix(r.RequiredToken, "by identifier") || strings.HasSuffix(r.RequiredToken, "api.followers"):
		return []object{{}, token, session}
	}

	return []object{token, session}
}

// responsesOf returns all responses of a route, given the content of a success.
func responsesOf(r route.Route, content object) object {
	all := object{
		"default": object{
			"description": "RFC 9457",
			"content":     object{problemType: object{"schema": refTo(api.Problem{})}},
		},
	}
	if len(content) == 0 {
		all["303"] = object{"description": "See Other"}
	} else {
		all["200"] = object{"description": "OK", "content": content}
	}

	if r.Request != nil || r.RequestMediaTypes != "" {
		all["408"] = object{
			"description": api.CodeUploadStalled + ": 64 KiB of the body took more than 10 s",
			"content":     all["default"].(object)["content"],
		}
	}

	if r.OptionalHeader == "If-None-Match" {
		all["304"] = object{"description": "Not Modified"}
	}

	if r.Pattern == "GET /v1/files/{name}" {
		all["204"] = object{"description": "The next delta does not exist yet"}
	}

	if r.Pattern == "GET /readyz" {
		all["503"] = object{"description": "Not ready", "content": content}
	}

	return all
}

// TestTokensAreDescribed checks that a route names a token if its policy rejects a call without one.
func TestTokensAreDescribed(t *testing.T) {
	guard := route.NewGuard(new(route.Shared), apitest.SharedWorld(t).Tokens, slog.Default())
	for _, rt := range node.Routes() {
		rt.Handle = func(*route.Call) error { return nil }
		out := httptest.NewRecorder()
		in := httptest.NewRequest(http.MethodGet, "/", nil)
		in.Header.Set("X-Forwarded-For", "192.0.2.1") // so that api.followers admits nobody
		guard.Handler(rt)(out, in)
		if out.Code == http.StatusUnauthorized && rt.RequiredToken == "" {
			t.Errorf("%s needs a token; say whose in Route.RequiredToken", rt.Pattern)
		}
	}
}
