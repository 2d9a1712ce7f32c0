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

// maxUncatalogued limits the number of uncatalogued types per member in a response, because a
// member may invent any number.
const maxUncatalogued = 256

// englishKindNames translates national.NationwideKinds.
var englishKindNames = [len(national.NationwideKinds)]string{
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
			Pattern:            "GET /v1/credential-types",
			Policy:             route.Anyone,
			Audit:              route.AuditLookup,
			Class:              route.OtherEndpoint,
			Handle:             (&handler{Shared: s}).handleCredentialTypes,
			SummaryZH:          "全国证照类型目录及各省签发情况",
			SummaryEN:          "The catalogue of credential types, and who issues each",
			AllowedQueryParams: "issuers",
			OptionalHeader:     "If-None-Match",
			Response:           api.CredentialTypes{},
		}}
	}}
}

type handler struct {
	*route.Shared
	withoutIssuers, withIssuers cachedResponse
	// used for the last response in withIssuers, and guarded by its lock
	typesByListVersion map[listVersion][]string
}

// A cachedResponse holds the most recent body for one form of the request.
type cachedResponse struct {
	mu      sync.Mutex // held while a body is built, so that concurrent callers build it only once
	version string
	body    []byte
}

func (r *cachedResponse) serve(c *route.Call, version string, build func() api.CredentialTypes) (err error) {
	if c.RespondIfNotModified(version) {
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

	return c.Write(route.JSONMediaType, body)
}

func (h *handler) handleCredentialTypes(c *route.Call) error {
	view := h.Registry.View()
	if view.National == nil {
		return trust.Refuse(trust.NotReady, "no national list has been accepted")
	}

	switch c.R.URL.Query().Get("issuers") {
	case "false":
		return h.withoutIssuers.serve(
			c,
			view.National.Digest.String(),
			func() api.CredentialTypes { return buildCatalogue(view.National) },
		)
	case "", "true":
	default:
		return trust.Refuse(trust.Malformed, "issuers must be true or false")
	}

	listVersions := map[trust.Province]listVersion{}
	for province, member := range view.Provinces {
		if member.HasUsableList() && member.Entry.Status != national.Withdrawn {
			listVersions[province] = listVersionOf(member.List)
		}
	}

	version := sm3.Sum(view.National.Digest[:], fmt.Append(nil, listVersions)) // fmt sorts a map
	return h.withIssuers.serve(c, version.String(), func() api.CredentialTypes {
		return buildCatalogueWithIssuers(view, h.loadIssuedTypes(view, listVersions))
	})
}

// loadIssuedTypes returns the types that each member issues. It omits a member whose list has
// become unreadable.
func (h *handler) loadIssuedTypes(
	view *registry.View,
	listVersions map[trust.Province]listVersion,
) map[trust.Province][]string {
	typesByMember := map[trust.Province][]string{}
	newCache := map[listVersion][]string{}
	for province, version := range listVersions {
		types, isCached := h.typesByListVersion[version]
		if !isCached {
			var err error
			if types, err = issuedTypes(view.Provinces[province].List); err != nil {
				continue
			}
		}

		typesByMember[province] = types
		newCache[version] = types
	}

	h.typesByListVersion = newCache
	return typesByMember
}

// buildCatalogue returns the catalogue without issuers.
func buildCatalogue(nationalList *national.Document) api.CredentialTypes {
	out := api.CredentialTypes{
		NationalList: nationalList.Sequence,
		Members:      []api.TypeMember{},
		Nationwide:   []api.NationwideKind{},
		Types:        make([]api.CredentialType, len(nationalList.Catalogue)),
		Uncatalogued: []api.CredentialType{},
	}
	for i, t := range nationalList.Catalogue {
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

// buildCatalogueWithIssuers joins the catalogue with the types that each member issues.
func buildCatalogueWithIssuers(view *registry.View, typesByMember map[trust.Province][]string) api.CredentialTypes {
	out := buildCatalogue(view.National)
	issuersByType := map[string][]trust.Province{}
	for _, member := range view.National.Provinces {
		if member.Status == national.Withdrawn {
			continue
		}

		types, isKnown := typesByMember[member.Code]
		out.Members = append(out.Members, api.TypeMember{
			Code:   member.Code,
			NameZH: member.NameZH,
			NameEN: member.NameEN,
			Known:  isKnown,
		})
		uncataloguedCount := 0
		for _, code := range types {
			if _, listed := view.Catalogue().Find(code); !listed {
				uncataloguedCount++
				if uncataloguedCount > maxUncatalogued {
					out.MoreUncatalogued++
					continue
				}
			}

			issuersByType[code] = append(issuersByType[code], member.Code)
		}
	}

	for i := range out.Types {
		t := &out.Types[i]
		t.IssuedIn = issuersByType[t.Code]
		delete(issuersByType, t.Code)
		for _, m := range out.Members {
			if t.Sensitive && !view.IsTypeClosed(m.Code, t.Code) {
				t.OpenedIn = append(t.OpenedIn, m.Code)
			}
		}
	}

	for _, code := range slices.Sorted(maps.Keys(issuersByType)) {
		out.Uncatalogued = append(out.Uncatalogued, api.CredentialType{Code: code, IssuedIn: issuersByType[code]})
	}

	for i, name := range national.NationwideKinds {
		out.Nationwide = append(
			out.Nationwide,
			buildNationwideKind(api.Sentence{ZH: name, EN: englishKindNames[i]}, out.Types),
		)
	}

	return out
}

func buildNationwideKind(name api.Sentence, types []api.CredentialType) api.NationwideKind {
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
