package lint

import (
	"cmp"
	"encoding/json"
	"path"
	"slices"
	"strings"
)

// openAPI is the part of openapi.json that has promises. TestOpenAPI keeps that file equal to the
// routes.
type openAPI struct {
	Paths map[string]map[string]*struct {
		Parameters []struct {
			Name, In string
			Required bool
		}
		Security    []map[string]any
		RequestBody body
		Responses   map[string]body
	}
	Components struct{ Schemas map[string]*schema }
}

type body struct {
	Content map[string]struct {
		Schema *schema
		Line   *schema `json:"x-itemSchema"`
	}
}

type schema struct {
	Ref                   string `json:"$ref"`
	Type, Format, Pattern string
	Items                 *schema
	OneOf                 []*schema
	Properties            map[string]*schema
	AdditionalProperties  json.RawMessage // false, or the schema of a map's values
	Required              []string
}

func (r *release) collectRoutes() {
	var d openAPI
	if err := json.Unmarshal(r.read(openAPIFile), &d); err != nil {
		r.t.Fatal(err)
	}

	for _, route := range stableRoutes {
		method, at, _ := strings.Cut(route, " ")
		op := d.Paths[at][strings.ToLower(method)]
		if op == nil {
			r.addFact("route %s is missing", route)
			continue
		}

		var required []string
		for _, p := range op.Parameters {
			if !isProvisional("Request", p.Name) {
				r.addFact("route %s takes %s in the %s", route, p.Name, p.In)
			}

			if p.Required {
				required = append(required, p.Name)
			}
		}

		r.addFact("route %s requires the parameters %v", route, slices.Sorted(slices.Values(required)))
		if op.Security == nil ||
			slices.ContainsFunc(op.Security, func(way map[string]any) bool { return len(way) == 0 }) {
			r.addFact("route %s works without a token", route)
		}

		for kind, c := range op.RequestBody.Content {
			r.addFact("route %s accepts %s: %s", route, kind, r.collectSchema(&d, "request", c.Schema))
		}

		for _, status := range []string{"200", "default"} {
			for kind, c := range op.Responses[status].Content {
				r.addFact("route %s responds %s with %s: %s",
					route, status, kind, r.collectSchema(&d, "response", cmp.Or(c.Line, c.Schema)))
			}
		}
	}
}

// collectSchema returns the type of s, and adds the members of the types that it names. side is
// request or response.
func (r *release) collectSchema(d *openAPI, side string, s *schema) string {
	switch {
	case s.Items != nil:
		return "list of " + r.collectSchema(d, side, s.Items)
	case s.OneOf != nil:
		var all []string
		for _, one := range s.OneOf {
			all = append(all, r.collectSchema(d, side, one))
		}

		return strings.Join(all, " or ")
	case s.Ref == "":
		return strings.TrimSpace(cmp.Or(s.Type, "any") + " " + s.Format + s.Pattern)
	}

	name := path.Base(s.Ref)
	s = d.Components.Schemas[name]
	if !r.markVisited(side + " " + name) {
		return name
	}

	for member, p := range s.Properties {
		if isProvisional(name, member) {
			continue
		}

		r.addFact("%s %s.%s is %s", side, name, member, r.collectSchema(d, side, p))
		if side == "response" && slices.Contains(s.Required, member) {
			r.addFact("response %s.%s is always present", name, member)
		}
	}

	if side == "request" {
		r.addFact("request %s requires %v", name, slices.Sorted(slices.Values(s.Required)))
	}

	return name
}
