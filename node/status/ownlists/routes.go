package ownlists

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/feature"
	"github.com/hutong-project/hutong/node/httpapi/route"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/status/tokenstatus"
)

// Feature serves the Token Status Lists that the province publishes. It is off without api.statusLists.
func Feature() feature.Feature {
	h := new(handler)
	return feature.Feature{Open: h.open, Routes: h.routes}
}

type handler struct {
	registry *consensus.Registry // assigns the slots
	lists    *Lists
	bodies   *route.BodyQuota
}

func (h *handler) open(host *feature.Host) error {
	if host.Config.API.StatusLists == "" {
		return feature.ErrOff
	}
	h.registry = host.Registry
	h.lists = New(Config{Own: host.Config.Code(), Source: host.Registry, Signer: host.ListSigner, Clock: host.Clock})
	return nil
}

func (h *handler) routes(s *route.Shared) []route.Route {
	h.bodies = s.TokenBodies
	return route.Noting(noteBody, []route.Route{
		{
			Pattern: "POST /v1/status-places", Policy: route.AuthorityOnly, Audit: route.AuditChange, Door: route.NoDoor, Handle: h.assign,
			ZH: "申请状态列表中的位置", EN: "Assign positions in the status lists that the province publishes", Token: "authority",
			In: api.PlacesRequest{}, Out: api.Places{},
		},
		{
			Pattern: "GET /v1/status-lists/{number}", Policy: route.Anyone, Audit: route.AuditLookup, Door: route.Door, Handle: h.list,
			ZH: "读取状态列表（Token Status List）", EN: "Read a Token Status List", Header: "If-None-Match",
			Answer: "application/statuslist+jwt application/statuslist+cwt",
		},
	})
}

// noteBody implements route.Route.Note.
func noteBody(c *route.Call, body any) {
	if b, ok := body.(*api.PlacesRequest); ok {
		for _, issued := range b.Credentials {
			c.Trail.NoteNamed(api.Event{Handle: issued.Handle, Subject: issued.Subject})
		}
	}
}

func (h *handler) assign(c *route.Call) (err error) {
	var in api.PlacesRequest
	if err := c.ReadJSON(h.bodies, statuslog.MaxBatchBytes, &in); err != nil {
		return err
	}
	if in.Authority != c.Principal.Authority {
		return route.ErrOtherAuthority
	}
	if n := len(in.Credentials); n < 1 || n > consensus.MaxPlaces {
		return trust.Refuse(trust.Malformed, "credentials: %d, want 1 to %d", n, consensus.MaxPlaces)
	}
	subjects := make([]trust.Subject, len(in.Credentials))
	for i, issued := range in.Credentials {
		e := api.Event{Handle: issued.Handle, Subject: issued.Subject}
		if subjects[i], err = route.EventSubject(&e, statuslog.KindCredential, nil); err != nil {
			return route.Malformed(fmt.Sprintf("credentials[%d]", i), err)
		}
	}
	c.Trail.NoteSubjects(subjects...)
	ctx, cancel := c.Proposing()
	defer cancel()
	places, err := h.registry.GivePlaces(ctx, in.Authority, subjects)
	if err != nil {
		return err
	}
	out := api.Places{Places: make([]api.StatusPlace, len(places))}
	for i, p := range places {
		out.Places[i] = api.StatusPlace{Index: p.Index, Address: p.Address}
	}
	return c.WriteJSON(out)
}

// list responds with one Token Status List. It covers half a million credentials, so fetching it does not reveal which one is checked.
func (h *handler) list(c *route.Call) error {
	if c.R.URL.Query().Has("time") { // historical resolution, section 8.4 of the draft
		return route.NewProblem(http.StatusNotImplemented, "not-implemented", "Only the current list is available", "")
	}
	text := c.R.PathValue("number")
	number, err := strconv.ParseUint(text, 16, 64)
	var list *Issued
	if err == nil && text == fmt.Sprintf("%016x", number) {
		ctx, cancel := c.Proposing()
		defer cancel()
		if list, err = h.lists.List(ctx, number); err != nil {
			return err
		}
	}
	if list == nil {
		return route.NotFound("The province has no such status list")
	}
	kind, sign := tokenstatus.TypeJWT, list.JWT
	if accept := c.R.Header.Get("Accept"); strings.Contains(accept, tokenstatus.TypeCWT) && !strings.Contains(accept, tokenstatus.TypeJWT) {
		kind, sign = tokenstatus.TypeCWT, list.CWT
	}
	header := c.W.Header()
	header.Set("Vary", "Accept")
	header.Set("Cache-Control", fmt.Sprintf("public, max-age=%d", list.MaxAge/time.Second))
	header.Set("Access-Control-Allow-Origin", "*") // section 8.1: wallets in browsers read it, too
	if c.NotModified(list.Digest.String() + "-" + kind[len(kind)-3:]) {
		return nil
	}
	token, err := sign()
	if err != nil {
		return err
	}
	return c.Write(kind, token)
}
