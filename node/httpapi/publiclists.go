package httpapi

import (
	"context"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/status/ownlists"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/status/tokenstatus"
)

// PublicLists are the Token Status Lists that the province publishes.
type PublicLists interface {
	GivePlaces(ctx context.Context, authority string, subjects []trust.Subject) ([]consensus.Place, error)
	List(ctx context.Context, number uint64) (*ownlists.Issued, error) // returns nil for an unknown number
}

// publicListHandler serves the Token Status Lists that the province publishes.
type publicListHandler struct {
	lists  PublicLists
	bodies *bodyQuota
}

func (h *publicListHandler) assign(c *call) (err error) {
	var in api.PlacesRequest
	if err := c.readJSON(h.bodies, statuslog.MaxBatchBytes, &in); err != nil {
		return err
	}
	if in.Authority != c.principal.Authority {
		return errOtherAuthority
	}
	if n := len(in.Credentials); n < 1 || n > consensus.MaxPlaces {
		return trust.Refuse(trust.Malformed, "credentials: %d, want 1 to %d", n, consensus.MaxPlaces)
	}
	subjects := make([]trust.Subject, len(in.Credentials))
	for i, issued := range in.Credentials {
		e := api.Event{Handle: issued.Handle, Subject: issued.Subject}
		if subjects[i], err = eventSubject(&e, statuslog.KindCredential, nil); err != nil {
			return malformed(fmt.Sprintf("credentials[%d]", i), err)
		}
	}
	c.trail.noteSubjects(subjects...)
	ctx, cancel := c.proposing()
	defer cancel()
	places, err := h.lists.GivePlaces(ctx, in.Authority, subjects)
	if err != nil {
		return err
	}
	out := api.Places{Places: make([]api.StatusPlace, len(places))}
	for i, p := range places {
		out.Places[i] = api.StatusPlace{Index: p.Index, Address: p.Address}
	}
	return c.writeJSON(out)
}

// list responds with one Token Status List. It covers half a million credentials, so fetching it does not reveal which one is checked.
func (h *publicListHandler) list(c *call) error {
	if c.r.URL.Query().Has("time") { // historical resolution, section 8.4 of the draft
		return problem(http.StatusNotImplemented, "not-implemented", "Only the current list is available", "")
	}
	text := c.r.PathValue("number")
	number, err := strconv.ParseUint(text, 16, 64)
	var list *ownlists.Issued
	if err == nil && text == fmt.Sprintf("%016x", number) {
		ctx, cancel := c.proposing()
		defer cancel()
		if list, err = h.lists.List(ctx, number); err != nil {
			return err
		}
	}
	if list == nil {
		return notFound("The province has no such status list")
	}
	kind, sign := tokenstatus.TypeJWT, list.JWT
	if accept := c.r.Header.Get("Accept"); strings.Contains(accept, tokenstatus.TypeCWT) && !strings.Contains(accept, tokenstatus.TypeJWT) {
		kind, sign = tokenstatus.TypeCWT, list.CWT
	}
	header := c.w.Header()
	header.Set("Vary", "Accept")
	header.Set("Cache-Control", fmt.Sprintf("public, max-age=%d", list.MaxAge/time.Second))
	header.Set("Access-Control-Allow-Origin", "*") // section 8.1: wallets in browsers read it, too
	if c.notModified(list.Digest.String() + "-" + kind[len(kind)-3:]) {
		return nil
	}
	token, err := sign()
	if err != nil {
		return err
	}
	return c.write(kind, token)
}
