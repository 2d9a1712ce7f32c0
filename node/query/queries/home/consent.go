package home

import (
	"context"
	"encoding/binary"
	"encoding/hex"
	"fmt"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/query/queries/refusal"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/query"
)

// ConsentPageSize is the maximum number of requests that PendingConsents returns.
const ConsentPageSize = 256

// parseConsentID parses a consent ID, which consists of the expiry and the name of a state.TTLKey,
// in hexadecimal.
func parseConsentID(namespace state.TTLNamespace, id string) (state.TTLKey, bool) {
	raw, err := hex.DecodeString(id)
	if err != nil || len(raw) != 4+16 {
		return state.TTLKey{Space: namespace}, false
	}

	return state.TTLKey{
		Space:     namespace,
		ExpiresAt: trust.Time(binary.BigEndian.Uint32(raw)),
		Name:      [16]byte(raw[4:]),
	}, true
}

func (h *Home) answerConsent(ctx context.Context, q *query.Query) (a query.Answer, _ error) {
	var request query.ConsentRequest
	switch {
	case strictjson.Unmarshal(q.Body, &request) != nil || !isHolderCodeOperation(request.Operation):
		return a, refusal.ErrMalformedField
	case request.ID != "":
		return h.pollConsent(ctx, q, request.ID)
	case q.Identifier == "":
		return a, refusal.ErrMissingField
	case identifier.Check(q.Identifier) != nil && q.Identifier != "":
		return a, refusal.ErrIssuerNeeded
	case q.Purpose == "":
		return a, refusal.ErrPurposeNeeded
	}

	q.Holder = query.Holder{} // the per-identifier limit keeps the holder's phone from being flooded
	return h.guessLimiter.run(ctx, q, func(ctx context.Context) (query.Answer, error) {
		key := state.TTLKey{
			Space:     state.NamespaceConsentRequests,
			ExpiresAt: h.cfg.Now() + holderCodeLifetime,
			Name:      randomID(),
		}
		pending := api.PendingConsent{
			ID:         fmt.Sprintf("%08x%x", uint32(key.ExpiresAt), key.Name),
			Expires:    key.ExpiresAt,
			Province:   q.From,
			Authority:  q.Authority,
			Purpose:    q.Purpose,
			Operation:  request.Operation,
			Identifier: q.Identifier,
		}
		if err := h.saveConsentValue(ctx, key, pending); err != nil {
			return a, err
		}

		return consentAnswer(query.ConsentState{ID: pending.ID, State: query.ConsentPending, Expires: pending.Expires})
	})
}

func consentAnswer(s query.ConsentState) (query.Answer, error) {
	body, err := strictjson.Marshal(s)
	return query.Answer{Outcome: query.Answered, Body: body}, err
}

// pollConsent returns the state of a consent request. Once consent is granted, every poll returns
// the same codes.
func (h *Home) pollConsent(ctx context.Context, q *query.Query, id string) (query.Answer, error) {
	key, ok := parseConsentID(state.NamespaceConsentRequests, id)
	consentState := query.ConsentState{ID: id, State: query.ConsentExpired, Expires: key.ExpiresAt}
	if ok && h.cfg.Now() > key.ExpiresAt {
		return consentAnswer(consentState)
	}

	request, decision, err := h.loadConsent(ctx, key)
	switch {
	case err != nil:
		return query.Answer{}, err
	case request == nil || request.Province != q.From || request.Authority != q.Authority:
		return query.Answer{}, refusal.ErrConsentUnknown
	case decision == nil:
		consentState.State = query.ConsentPending
	case !decision.Granted:
		consentState.State = query.ConsentRefused
	default:
		consentState.State = query.ConsentGranted
		consentState.Purpose = request.Purpose
		consentState.Grants = []query.ConsentGrant{{
			Identifier: request.Identifier,
			HolderCode: h.makeHolderCode(permissionFor(request, decision), key.ExpiresAt, key.Name),
		}}
	}

	return consentAnswer(consentState)
}

func permissionFor(p *api.PendingConsent, d *api.ConsentDecision) *HolderPermission {
	return &HolderPermission{
		Identifier: p.Identifier,
		Province:   p.Province,
		Authority:  p.Authority,
		Purpose:    p.Purpose,
		Operation:  p.Operation,
		CopyDays:   d.CopyDays,
		Original:   d.Original,
	}
}

// PendingConsents returns up to ConsentPageSize undecided requests, oldest first. afterID is the
// last ID of the previous page, or empty for the first page.
func (h *Home) PendingConsents(ctx context.Context, afterID string) ([]api.PendingConsent, error) {
	startKey, ok := parseConsentID(state.NamespaceConsentRequests, afterID)
	if !ok && afterID != "" {
		return nil, trust.BadField("after", "must be the ID of a consent request")
	}

	if now := h.cfg.Now(); startKey.ExpiresAt < now {
		startKey = state.TTLKey{Space: state.NamespaceConsentRequests, ExpiresAt: now}
	}

	if err := h.cfg.RaftState.Linearize(ctx); err != nil {
		return nil, err
	}

	requests := []api.PendingConsent{}
	err := h.cfg.RaftState.ReadStore(func(r store.Reader) (readErr error) {
		err := state.EachTTLValueAfter(r, startKey, func(encrypted []byte) bool {
			if p := decryptConsentValue[api.PendingConsent](h, startKey, encrypted); p != nil {
				var decision []byte
				key, _ := parseConsentID(state.NamespaceConsentDecisions, p.ID)
				if decision, readErr = state.LoadTTLValue(r, key); decision == nil {
					requests = append(requests, *p)
				}
			}

			return readErr == nil && len(requests) < ConsentPageSize
		})
		if err != nil {
			return err
		}

		return readErr
	})

	// The name is not part of a stored request.
	view := h.cfg.Registry.View()
	for i, request := range requests {
		requests[i].AuthorityName = h.cfg.Settings().OfficeName(view, request.Province, string(request.Authority))
	}

	return requests, err
}

// DecideConsent stores the holder's decision. The first decision wins, and repeating it has no
// effect. The possible refusals are Malformed and state.Conflict.
func (h *Home) DecideConsent(ctx context.Context, id string, decision api.ConsentDecision) error {
	key, _ := parseConsentID(state.NamespaceConsentDecisions, id)
	request, storedDecision, err := h.loadConsent(ctx, key)
	if err != nil {
		return err
	}

	if request == nil || h.cfg.Now() > key.ExpiresAt {
		return trust.Refuse(state.Conflict, "the request is unknown or has expired")
	}

	if !decision.Granted {
		decision = api.ConsentDecision{}
	} else if err := h.validateHolderPermission(permissionFor(request, &decision)); err != nil {
		return err
	}

	switch {
	case storedDecision == nil:
		return h.saveConsentValue(ctx, key, decision)
	case *storedDecision != decision:
		return trust.Refuse(state.Conflict, "the holder has already made a different decision")
	}

	return nil
}

// loadConsent returns a request and its decision. Either may be nil.
func (h *Home) loadConsent(ctx context.Context, key state.TTLKey) (*api.PendingConsent, *api.ConsentDecision, error) {
	if err := h.cfg.RaftState.Linearize(ctx); err != nil {
		return nil, nil, err
	}

	key.Space = state.NamespaceConsentRequests
	encryptedRequest, err := h.cfg.loadTTLValue(key)
	if err != nil {
		return nil, nil, err
	}

	request := decryptConsentValue[api.PendingConsent](h, key, encryptedRequest)
	key.Space = state.NamespaceConsentDecisions
	encryptedDecision, err := h.cfg.loadTTLValue(key)
	return request, decryptConsentValue[api.ConsentDecision](h, key, encryptedDecision), err
}

func (h *Home) saveConsentValue(ctx context.Context, key state.TTLKey, v any) error {
	plaintext, err := strictjson.Marshal(v)
	if err != nil {
		return err
	}

	ciphertext := h.consentCipher.Encrypt(plaintext, []byte{byte(key.Space)})
	if len(ciphertext) > state.MaxTTLValueBytes {
		return refusal.ErrMalformedField
	}

	return h.cfg.RaftState.ClaimTTLKey(ctx, key, ciphertext)
}

// decryptConsentValue decrypts and decodes a stored consent request or decision. It returns nil if
// the value is absent or was encrypted before the encryption key changed.
func decryptConsentValue[T any](h *Home, key state.TTLKey, ciphertext []byte) *T {
	v := new(T)
	plaintext, err := h.consentCipher.Decrypt(ciphertext, []byte{byte(key.Space)})
	if err != nil || strictjson.Unmarshal(plaintext, v) != nil {
		return nil
	}

	return v
}
