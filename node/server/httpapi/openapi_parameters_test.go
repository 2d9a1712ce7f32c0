package httpapi_test

import (
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/google/jsonschema-go/jsonschema"

	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
)

// A queryDoc describes one parameter of a URL query.
type queryDoc struct {
	kind     reflect.Type
	sentence string
}

func typed[T any](sentence string) queryDoc { return queryDoc{reflect.TypeFor[T](), sentence} }

// asInVerify stands for the type and comment of the member of verdict.Request with the same name.
// It is the default for the routes that verify.
var asInVerify queryDoc

// queryDocs describes the names in Route.AllowedQueryParams, by the route's pattern.
var queryDocs = map[string]map[string]queryDoc{
	"GET /readyz": {
		"verbose": typed[bool]("If present, whatever its value, the response lists each check."),
	},
	"GET /v1/authority/activity": {
		"before": typed[uint64]("The value of `next` in the previous page; the default is the end of the log."),
	},
	"GET /v1/authority/batches": {
		"after": typed[string]("The `next` of the previous page; omit it for the first page."),
	},
	"GET /v1/consents": {
		"after": typed[string]("The `next` of the previous page; omit it for the first page."),
	},
	"GET /v1/country/changes": {
		"province": typed[trust.Province]("Selects one member, with all that the node keeps of it."),
	},
	"GET /v1/country/members/{province}": {
		"from":   typed[uint64]("The position of the first authority to list, counted from 0."),
		"limit":  typed[uint64]("The most authorities to list, from 1 to 200; the default is 200."),
		"search": typed[string]("Up to 8 words, each of which must occur in the authority's name, code or anchor ID."),
	},
	"GET /v1/gaps": {
		"limit": typed[uint64]("The most authorities to list; the default is 200."),
	},
	"GET /v1/credential-types": {
		"issuers": typed[bool]("Whether to say which members issue each type; the default is true."),
	},
	"POST /v1/credentials/history": {
		"as": asInVerify,
	},
	"GET /v1/credentials/status": {
		"province":    typed[trust.Province]("The issuing province; a request without it is refused."),
		"handle":      typed[string]("The status handle in 32 hexadecimal digits; a request without it is refused."),
		"authority":   typed[string]("The code of the issuer; without it, the response never has `unlisted`."),
		"consistency": asInVerify,
		"index":       asInVerify,
	},
	"GET /v1/feed/{province}": {
		"after": typed[string]("The `next` of the previous page; omit it for the first page."),
		"limit": typed[uint64]("The size of a page, from 1 to 1000; the default is 1000."),
		"only":  typed[string]("The only value, `doubts`, selects the void events of subjects still in doubt."),
		"wait":  typed[uint64]("The seconds to wait if there is no change yet, at most 30; the default is 0."),
	},
	"GET /v1/national-list": {
		"sequence": typed[uint64]("The number of the list; the default is the newest that the node has accepted."),
	},
	"GET /v1/objections": {
		"before": typed[trust.Digest]("Lists only objections older than the one with this `id`."),
	},
	"GET /v1/session/oidc": {
		"role": typed[string]("The role to prefer if the person has several."),
	},
	"GET /v1/session/oidc/callback": {
		"code":  typed[string]("The authorization code from the identity provider."),
		"state": typed[string]("The value that the node sent to the identity provider."),
		"error": typed[string]("The identity provider's error code, if it refused."),
	},
	"POST /v1/status-batches": {
		"wait": typed[string]("The only value, `published`, also waits until another province confirms the batch."),
	},
	"GET /v1/status-drafts/expiry": {
		"date": typed[string]("The date as it was typed; a request without it is refused."),
	},
	"POST /v1/status-drafts": {
		"revision": typed[trust.Digest]("Refuses the request as a conflict unless the history has this revision."),
		"status":   typed[string]("The status that the file is to have; a request without it is refused."),
		"kind":     typed[string]("The only value, `affirmation`, affirms the file; it needs the status `valid`."),
		"expires":  typed[string]("The last valid day in Beijing, a time, or `never` (长期). A first affirmation needs it unless the file states a date."),
		"many":     typed[bool]("The file is one of several: refuses to reinstate it or to change its expiry date."),
		"unlisted": typed[bool]("Marks the file as one that no connector's table lists, so that it needs no row."),
		"corrects": typed[uint64]("The position in the status log of the batch that is corrected."),
		"as":       asInVerify,
	},
	"GET /v1/status-proposals": {
		"subjects": typed[string]("The `subjects` of a history, separated by commas; selects the open proposals about them, each with only those events."),
	},
	"GET /v1/trust-lists/{province}": {
		"digest": typed[trust.Digest]("Selects a list by its digest; the default is the present list."),
	},
	"GET /v1/trust-lists/{province}/anchors": {
		"search": typed[string]("Up to 8 words, each of which must occur in the anchor's ID, name or authority code."),
	},
	"GET /v1/trust-lists/{province}/history": {
		"skip": typed[uint64]("The number of heads that earlier pages have returned; the default is 0."),
	},
	"POST /v1/verify/pages/{number}": {
		"receipt": typed[bool]("Adds a verification receipt, if the server can sign one."),
	},
}

// queryParameters describes the URL query of r. request is the schema of verdict.Request.
func queryParameters(t *testing.T, r route.Route, request *jsonschema.Schema) (parameters []object) {
	verifies := strings.HasPrefix(r.Pattern, "POST /v1/verify")
	for name := range strings.FieldsSeq(r.AllowedQueryParams) {
		doc, listed := queryDocs[r.Pattern][name]

		var schema *jsonschema.Schema
		switch {
		case doc != asInVerify:
			var err error
			schema, err = jsonschema.ForType(doc.kind, &jsonschema.ForOptions{TypeSchemas: leafSchemas()})
			if err != nil {
				t.Fatal(err)
			}
		case (listed || verifies) && request.Properties[name] != nil:
			schema = request.Properties[name].CloneSchemas()
			doc.sentence = schema.Description
		default:
			t.Fatalf("%s: describe the parameter %s in queryDocs", r.Pattern, name)
		}

		schema.Description = ""
		parameters = append(parameters, object{
			"name":        name,
			"in":          "query",
			"description": doc.sentence,
			"schema":      schema,
		})
	}

	return parameters
}

func (d document) testQueryParametersAreDescribed(t *testing.T) {
	sentence := regexp.MustCompile(`^[A-Z].* .*\.$`)
	for pattern, operation := range d.operations() {
		for _, p := range operation.Parameters {
			if p.In == "query" && (p.Schema.Type == "" || !sentence.MatchString(p.Description)) {
				t.Errorf("%s has the parameter %+v, want a type and a sentence", pattern, p)
			}
		}
	}

	for pattern, docs := range queryDocs {
		for name := range docs {
			if d.parameter(pattern, name).In != "query" {
				t.Errorf("queryDocs describes %s, which %s does not take", name, pattern)
			}
		}
	}

	for _, c := range []struct{ pattern, name, kind, format string }{
		{"POST /v1/verify", "validAt", "string", "date-time"},
		{"POST /v1/verify/batch", "disclose", "boolean", ""},
		{"GET /v1/credentials/status", "index", "integer", ""},
		{"GET /v1/national-list", "sequence", "integer", ""},
	} {
		if got := d.parameter(c.pattern, c.name).Schema; got.Type != c.kind || got.Format != c.format {
			t.Errorf("%s of %s = %+v, want %s %s", c.name, c.pattern, got, c.kind, c.format)
		}
	}
}
