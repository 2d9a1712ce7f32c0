package queries

import (
	"context"
	"encoding/binary"
	"encoding/hex"
	"fmt"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/query"
)

// MaxPending is the size of a page of PendingConsents.
const MaxPending = 256

// consentKey parses an ID: the expiry and the name of a note, in hexadecimal.
func consentKey(space state.NoteSpace, id string) (state.NoteKey, bool) {
	raw, err := hex.DecodeString(id)
	if err != nil || len(raw) != 4+16 {
		return state.NoteKey{Space: space}, false
	}

	return state.NoteKey{Space: space, ExpiresAt: trust.Time(binary.BigEndian.Uint32(raw)), Name: [16]byte(raw[4:])}, true
}

func (h *Home) consent(ctx context.Context, q *query.Query) (a query.Answer, _ error) {
	var r query.ConsentRequest
	switch {
	case strictjson.Unmarshal(q.Body, &r) != nil || !needsCode(r.Operation):
		return a, errForm
	case r.ID != "":
		return h.pollConsent(ctx, q, r.ID)
	case q.Identifier == "":
		return a, errIncomplete
	case identifier.Check(q.Identifier) != nil && q.Identifier != "":
		return a, errIssuerNeeded
	case q.Purpose == "":
		return a, errPurpose
	}

	q.Holder = query.Holder{} // the limit per identifier protects the holder's phone
	return h.guesses.limit(ctx, q, func(ctx context.Context) (query.Answer, error) {
		key := state.NoteKey{Space: state.SpaceConsentRequests, ExpiresAt: h.cfg.Now() + codeLifetime, Name: random()}
		p := api.PendingConsent{
			ID:         fmt.Sprintf("%08x%x", uint32(key.ExpiresAt), key.Name),
			Expires:    key.ExpiresAt,
			Province:   q.From,
			Authority:  q.Authority,
			Purpose:    q.Purpose,
			Operation:  r.Operation,
			Identifier: q.Identifier,
		}
		if err := h.saveEncrypted(ctx, key, p); err != nil {
			return a, err
		}

		return consentAnswer(query.ConsentState{ID: p.ID, State: query.ConsentPending, Expires: p.Expires})
	})
}

func consentAnswer(s query.ConsentState) (query.Answer, error) {
	body, err := strictjson.Marshal(s)
	return query.Answer{Outcome: query.Answered, Body: body}, err
}

// pollConsent returns the same codes each time.
func (h *Home) pollConsent(ctx context.Context, q *query.Query, id string) (query.Answer, error) {
	key, ok := consentKey(state.SpaceConsentRequests, id)
	s := query.ConsentState{ID: id, State: query.ConsentExpired, Expires: key.ExpiresAt}
	if ok && h.cfg.Now() > key.ExpiresAt {
		return consentAnswer(s)
	}

	p, d, err := h.loadConsent(ctx, key)
	switch {
	case err != nil:
		return query.Answer{}, err
	case p == nil || p.Province != q.From || p.Authority != q.Authority:
		return query.Answer{}, errNoConsent
	case d == nil:
		s.State = query.ConsentPending
	case !d.Granted:
		s.State = query.ConsentRefused
	default:
		s.State = query.ConsentGranted
		s.Purpose = p.Purpose
		s.Grants = []query.ConsentGrant{{
			Identifier: p.Identifier,
			HolderCode: h.makeCode(permissionFor(p, d), key.ExpiresAt, key.Name),
		}}
	}

	return consentAnswer(s)
}

func permissionFor(p *api.PendingConsent, d *api.ConsentDecision) *Permission {
	return &Permission{
		Identifier: p.Identifier,
		Province:   p.Province,
		Authority:  p.Authority,
		Purpose:    p.Purpose,
		Operation:  p.Operation,
		CopyDays:   d.CopyDays,
	}
}

// PendingConsents returns up to MaxPending undecided requests, the oldest first. after is empty, or
// the last ID of the previous page.
func (h *Home) PendingConsents(ctx context.Context, after string) ([]api.PendingConsent, error) {
	from, ok := consentKey(state.SpaceConsentRequests, after)
	if !ok && after != "" {
		return nil, trust.BadField("after", "want the id of a request")
	}

	if now := h.cfg.Now(); from.ExpiresAt < now {
		from = state.NoteKey{Space: state.SpaceConsentRequests, ExpiresAt: now}
	}

	if err := h.cfg.RaftState.Linearize(ctx); err != nil {
		return nil, err
	}

	all := []api.PendingConsent{}
	err := h.cfg.RaftState.ReadNotes(func(r store.Reader) (failed error) {
		err := state.EachNoteAfter(r, from, func(encrypted []byte) bool {
			if p := decryptNote[api.PendingConsent](h, from, encrypted); p != nil {
				var decision []byte
				key, _ := consentKey(state.SpaceConsentDecisions, p.ID)
				if decision, failed = state.LoadNote(r, key); decision == nil {
					all = append(all, *p)
				}
			}

			return failed == nil && len(all) < MaxPending
		})
		if err != nil {
			return err
		}

		return failed
	})

	return all, err
}

// DecideConsent stores the holder's decision. The first one wins, and repeating it has no effect.
// Refusals: Malformed, state.Conflict.
func (h *Home) DecideConsent(ctx context.Context, id string, d api.ConsentDecision) error {
	key, _ := consentKey(state.SpaceConsentDecisions, id)
	p, earlier, err := h.loadConsent(ctx, key)
	if err != nil {
		return err
	}

	if p == nil || h.cfg.Now() > key.ExpiresAt {
		return trust.Refuse(state.Conflict, "the request is unknown or has expired")
	}

	if !d.Granted {
		d = api.ConsentDecision{}
	} else if err := h.checkPermission(permissionFor(p, &d)); err != nil {
		return err
	}

	switch {
	case earlier == nil:
		return h.saveEncrypted(ctx, key, d)
	case *earlier != d:
		return trust.Refuse(state.Conflict, "the holder has decided otherwise")
	}

	return nil
}

// loadConsent returns a request and its decision. Either may be nil.
func (h *Home) loadConsent(ctx context.Context, key state.NoteKey) (*api.PendingConsent, *api.ConsentDecision, error) {
	if err := h.cfg.RaftState.Linearize(ctx); err != nil {
		return nil, nil, err
	}

	key.Space = state.SpaceConsentRequests
	request, err := h.cfg.note(key)
	if err != nil {
		return nil, nil, err
	}

	p := decryptNote[api.PendingConsent](h, key, request)
	key.Space = state.SpaceConsentDecisions
	decision, err := h.cfg.note(key)
	return p, decryptNote[api.ConsentDecision](h, key, decision), err
}

func (h *Home) saveEncrypted(ctx context.Context, key state.NoteKey, v any) error {
	plain, err := strictjson.Marshal(v)
	if err != nil {
		return err
	}

	encrypted := h.cipher.Encrypt(plain, []byte{byte(key.Space)})
	if len(encrypted) > state.MaxNoteBytes {
		return errForm
	}

	return h.cfg.RaftState.ClaimNote(ctx, key, encrypted)
}

// decryptNote returns nil for an absent note, and for one that was encrypted before a change of key.
func decryptNote[T any](h *Home, key state.NoteKey, encrypted []byte) *T {
	v := new(T)
	plain, err := h.cipher.Decrypt(encrypted, []byte{byte(key.Space)})
	if err != nil || strictjson.Unmarshal(plain, v) != nil {
		return nil
	}

	return v
}
