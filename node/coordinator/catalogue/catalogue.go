// Package catalogue serves the national catalogue of credential types, and tells which members of
// the federation issue each type.
//
// The catalogue is part of the national list (docs/spec.md). Who issues a type is derived from the
// members' trust lists. Both are signed and public, so the route needs no token. Because anybody
// may call it and a trust list can have thousands of entries, the package reads each trust list
// once, and caches a response until a list changes.
package catalogue

import (
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// maxUncatalogued limits the unknown types of one member in a response, because a member may invent
// any number.
const maxUncatalogued = 256

// kindsInEnglish translates national.Nationwide.
var kindsInEnglish = [len(national.NationwideKinds)]string{
	"Birth certificate",
	"Household register",
	"Identity card",
	"Social security card",
	"Diploma or degree",
	"Vocational qualification",
	"Driving licence",
	"Marriage or divorce certificate",
	"Property title",
	"Property registration certificate",
}

// Feature serves GET /v1/credential-types, at a node or a mirror.
func Feature() feature.Feature {
	return feature.Feature{Routes: func(s *route.Shared) []route.Route {
		return []route.Route{{
			Pattern:  "GET /v1/credential-types",
			Policy:   route.Anyone,
			Audit:    route.AuditLookup,
			Class:    route.OtherEndpoint,
			Handle:   (&handler{Shared: s}).types,
			ZH:       "全国证照类型目录及各省签发情况",
			EN:       "The catalogue of credential types, and who issues each",
			URLQuery: "issuers",
			Header:   "If-None-Match",
			Out:      api.CredentialTypes{},
		}}
	}}
}

type handler struct {
	*route.Shared
	names, whole response
	issued       map[listVersion][]string // of the last response in whole, whose lock protects it
}

// A response is the last body of one kind.
type response struct {
	mu      sync.Mutex // held while a body is made, so that many callers cause the work once
	version string
	body    []byte
}

func (r *response) write(c *route.Call, version string, build func() api.CredentialTypes) (err error) {
	if c.NotModified(version) {
		return nil
	}

	r.mu.Lock()
	if r.version != version {
		if r.body, err = strictjson.Marshal(build()); err != nil {
			version = ""
		}

		r.version = version
	}

	body := r.body
	r.mu.Unlock()
	if err != nil {
		return err
	}

	return c.Write(route.JSONType, body)
}

func (h *handler) types(c *route.Call) error {
	v := h.Source.View()
	if v.National == nil {
		return trust.Refuse(trust.NotReady, "no national list has been accepted")
	}

	switch c.R.URL.Query().Get("issuers") {
	case "false":
		return h.names.write(c, v.National.Digest.String(), func() api.CredentialTypes { return namesOf(v.National) })
	case "", "true":
	default:
		return trust.Refuse(trust.Malformed, "issuers: want true or false")
	}

	editions := map[trust.Province]listVersion{}
	for code, p := range v.Provinces {
		if p.HasUsableList() && p.Entry.Status != national.Withdrawn {
			editions[code] = editionOf(p.List)
		}
	}

	version := sm3.Sum(v.National.Digest[:], fmt.Append(nil, editions)) // fmt sorts a map
	return h.whole.write(c, version.String(), func() api.CredentialTypes { return survey(v, h.read(v, editions)) })
}

// read returns the types that each member issues. It omits a member whose list has become unreadable.
func (h *handler) read(v *registry.View, editions map[trust.Province]listVersion) map[trust.Province][]string {
	byMember := map[trust.Province][]string{}
	kept := map[listVersion][]string{}
	for code, e := range editions {
		types, known := h.issued[e]
		if !known {
			var err error
			if types, err = issuedTypes(v.Provinces[code].List); err != nil {
				continue
			}
		}

		byMember[code] = types
		kept[e] = types
	}

	h.issued = kept
	return byMember
}

// namesOf returns the catalogue without issuers.
func namesOf(n *national.Document) api.CredentialTypes {
	out := api.CredentialTypes{
		NationalList: n.Sequence,
		Members:      []api.TypeMember{},
		Nationwide:   []api.NationwideKind{},
		Types:        make([]api.CredentialType, len(n.Catalogue)),
		Uncatalogued: []api.CredentialType{},
	}
	for i, t := range n.Catalogue {
		out.Types[i] = api.CredentialType{
			Code:       t.Code,
			NameZH:     t.NameZH,
			NameEN:     t.NameEN,
			DefinedBy:  t.DefinedBy,
			Sensitive:  t.Sensitive,
			Nationwide: t.NationwideKind(),
		}
	}

	return out
}

// survey joins the catalogue with the types that each member issues.
func survey(v *registry.View, issued map[trust.Province][]string) api.CredentialTypes {
	out := namesOf(v.National)
	issuers := map[string][]trust.Province{}
	for _, p := range v.National.Provinces {
		if p.Status == national.Withdrawn {
			continue
		}

		types, known := issued[p.Code]
		out.Members = append(out.Members, api.TypeMember{
			Code:   p.Code,
			NameZH: p.NameZH,
			NameEN: p.NameEN,
			Known:  known,
		})
		unknown := 0
		for _, code := range types {
			if _, listed := v.Catalogue().Find(code); !listed {
				unknown++
				if unknown > maxUncatalogued {
					out.MoreUncatalogued++
					continue
				}
			}

			issuers[code] = append(issuers[code], p.Code)
		}
	}

	for i := range out.Types {
		t := &out.Types[i]
		t.IssuedIn = issuers[t.Code]
		delete(issuers, t.Code)
		for _, m := range out.Members {
			if t.Sensitive && !v.IsTypeClosed(m.Code, t.Code) {
				t.OpenedIn = append(t.OpenedIn, m.Code)
			}
		}
	}

	for _, code := range slices.Sorted(maps.Keys(issuers)) {
		out.Uncatalogued = append(out.Uncatalogued, api.CredentialType{Code: code, IssuedIn: issuers[code]})
	}

	for i, name := range national.NationwideKinds {
		out.Nationwide = append(out.Nationwide, kindOf(api.Sentence{ZH: name, EN: kindsInEnglish[i]}, out.Types))
	}

	return out
}

func kindOf(name api.Sentence, types []api.CredentialType) api.NationwideKind {
	kind := api.NationwideKind{Name: name, Types: []string{}, IssuedIn: []trust.Province{}}
	for _, t := range types {
		if t.Nationwide == name.ZH {
			kind.Types = append(kind.Types, t.Code)
			kind.IssuedIn = append(kind.IssuedIn, t.IssuedIn...)
		}
	}

	slices.Sort(kind.IssuedIn)
	kind.IssuedIn = slices.Compact(kind.IssuedIn)
	return kind
}
