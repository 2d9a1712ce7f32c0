package httpapi

import (
	"context"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/access"
	"github.com/hutong-project/hutong/node/ownlists"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/statuslog"
	"github.com/hutong-project/hutong/trust/strictjson"
	"github.com/hutong-project/hutong/trust/tokenstatus"
)

// PublicLists are the Token Status Lists that the province publishes.
type PublicLists interface {
	GivePlaces(ctx context.Context, authority string, subjects []trust.Subject) ([]consensus.Place, error)
	List(ctx context.Context, number uint64) (*ownlists.Issued, error) // nil: there is none
}

// PlacesWanted asks for the places of credentials in the Token Status Lists that the province publishes. It comes before they are signed.
type PlacesRequest struct {
	Authority   string        `json:"authority"`   // 统一社会信用代码
	Credentials []NewlyIssued `json:"credentials"` // 1 to 1,024
}

// A NewlyIssued is a credential that is about to be signed. Exactly one of Handle and Subject is given.
type NewlyIssued struct {
	Handle  string         `json:"handle,omitzero"`  // 32 hexadecimal digits: the credential's random handle
	Subject *trust.Subject `json:"subject,omitzero"` // 64 hexadecimal digits
}

// Places are the answer, in the order of the question. The same credential gets the same place again.
type Places struct {
	Places []StatusPlace `json:"places"`
}

// A StatusPlace is what the credential says in its claim status, as status_list.
type StatusPlace struct {
	Index   uint32 `json:"idx"` // in the list
	Address string `json:"uri"` // of the list
}

// statusPlaces answers POST /v1/status-places.
func (s *Server) statusPlaces(w http.ResponseWriter, r *http.Request) {
	const route = "POST /v1/status-places"
	places, err := s.givePlaces(w, r)
	if err != nil {
		fail(w, s.cfg.Logger, route, err)
		return
	}
	answer := Places{Places: make([]StatusPlace, len(places))}
	for i, p := range places {
		answer.Places[i] = StatusPlace{Index: p.Index, Address: p.Address}
	}
	writeJSON(w, s.cfg.Logger, route, answer)
}

func (s *Server) givePlaces(w http.ResponseWriter, r *http.Request) ([]consensus.Place, error) {
	who, err := s.cfg.Tokens.Principal(access.BearerToken(r.Header.Get("Authorization")))
	if err != nil {
		return nil, err
	}
	body, done, err := s.batches.read(w, r, statuslog.MaxBatchBytes)
	defer done()
	if err != nil {
		return nil, err
	}
	var in PlacesRequest
	if err := strictjson.Unmarshal(body, &in); err != nil {
		return nil, malformed("", err)
	}
	if who.Authority == "" || in.Authority != who.Authority {
		return nil, errOtherAuth
	}
	if n := len(in.Credentials); n < 1 || n > consensus.MaxPlaces {
		return nil, trust.Refuse(trust.Malformed, "credentials: %d, want 1 to %d", n, consensus.MaxPlaces)
	}
	subjects := make([]trust.Subject, len(in.Credentials))
	for i, c := range in.Credentials {
		e := Event{Handle: c.Handle, Subject: c.Subject}
		if subjects[i], err = e.subject(statuslog.KindCredential, nil); err != nil {
			return nil, malformed(fmt.Sprintf("credentials[%d]", i), err)
		}
	}
	ctx, cancel := context.WithTimeout(r.Context(), s.times.propose)
	defer cancel()
	return s.cfg.PublicLists.GivePlaces(ctx, in.Authority, subjects)
}

// publicList answers GET /v1/status-lists/{number}, where everybody reads the statuses of half a million credentials and nobody learns whose one is.
func (s *Server) publicList(w http.ResponseWriter, r *http.Request) {
	const route = "GET /v1/status-lists/{number}"
	if r.URL.Query().Has("time") { // section 8.4 of the draft: how a list was at another time
		writeProblem(w, problem(http.StatusNotImplemented, "not-implemented", "Only the present list is to be had", ""))
		return
	}
	text := r.PathValue("number")
	number, err := strconv.ParseUint(text, 16, 64)
	var list *ownlists.Issued
	if err == nil && text == fmt.Sprintf("%016x", number) {
		ctx, cancel := context.WithTimeout(r.Context(), s.times.propose)
		defer cancel()
		if list, err = s.cfg.PublicLists.List(ctx, number); err != nil {
			fail(w, s.cfg.Logger, route, err)
			return
		}
	}
	if list == nil {
		writeProblem(w, problem(http.StatusNotFound, codeNotFound, "The province has no such status list", ""))
		return
	}
	kind, sign := tokenstatus.TypeJWT, list.JWT
	if accept := r.Header.Get("Accept"); strings.Contains(accept, tokenstatus.TypeCWT) && !strings.Contains(accept, tokenstatus.TypeJWT) {
		kind, sign = tokenstatus.TypeCWT, list.CWT
	}
	tag := fmt.Sprintf(`"%s-%s"`, list.Digest, kind[len(kind)-3:])
	h := w.Header()
	h.Set("ETag", tag)
	h.Set("Vary", "Accept")
	h.Set("Cache-Control", fmt.Sprintf("public, max-age=%d", list.MaxAge/time.Second))
	h.Set("Access-Control-Allow-Origin", "*") // section 8.1: wallets in browsers read it, too
	if r.Header.Get("If-None-Match") == tag {
		w.WriteHeader(http.StatusNotModified)
		return
	}
	token, err := sign()
	if err != nil {
		fail(w, s.cfg.Logger, route, err)
		return
	}
	h.Set("Content-Type", kind)
	_, _ = w.Write(token)
}
