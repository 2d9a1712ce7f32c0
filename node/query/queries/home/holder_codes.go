package home

import (
	"cmp"
	"context"
	"crypto/hmac"
	"encoding/base32"
	"encoding/binary"
	"errors"
	"strings"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/node/query/queries/refusal"
	"github.com/hutong-project/hutong/node/query/queries/validate"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/query"
)

const (
	holderCodeLifetime = state.StandardTTL
	defaultCopyDays    = 30
	maxCopyDays        = 90

	// A holder's code consists of a header and a MAC over the header and the HolderPermission. The
	// header contains the expiry time (4 bytes), the lifetime of a copy in days (1 byte) and a
	// nonce (5 bytes).
	holderCodeHeaderSize = 10
	holderCodeMACSize    = 10
)

// A HolderPermission describes the one query that a holder has allowed.
type HolderPermission struct {
	Identifier string
	Province   trust.Province // the requester's province
	Authority  identifier.USCC
	Purpose    string
	Operation  query.Operation // Info or Copy; empty means either
	CopyDays   int             // the maximum lifetime of a copy, from 1 to 90 days; default 30
	Original   bool            // a Copy query may also return the store's own file
}

func isHolderCodeOperation(op query.Operation) bool {
	return op == "" || op == query.OpInfo || op == query.OpCopy
}

func (h *Home) validateHolderPermission(p *HolderPermission) error {
	q := query.Query{
		ID:         query.NewID(),
		Time:       h.cfg.Now(),
		From:       p.Province,
		Home:       h.cfg.LocalProvince,
		Operation:  query.OpCopy,
		Authority:  p.Authority,
		Purpose:    p.Purpose,
		Identifier: p.Identifier,
	}
	if r, ok := errors.AsType[*refusal.Error](validate.Query(&q)); ok {
		_, explanation := refusal.Explain(query.Answer{Outcome: r.Outcome, Reason: r.Reason})
		return trust.Refuse(trust.Malformed, "%s", explanation)
	}

	// A local name without its issuer could refer to another person's licence.
	if err := identifier.Check(p.Identifier); err != nil {
		return err
	}

	if !isHolderCodeOperation(p.Operation) || p.CopyDays < 0 || p.CopyDays > maxCopyDays {
		return trust.Refuse(trust.Malformed,
			"the operation must be info or copy, and a copy's lifetime must be at most %d days", maxCopyDays)
	}

	if p.Original && p.Operation == query.OpInfo {
		return trust.BadField("original", "cannot be combined with the operation info")
	}

	return nil
}

// IssueHolderCode returns a holder's code and the last second at which it is valid. It stores
// nothing. The caller must have authenticated the holder platform. Any error is a Malformed
// refusal.
func (h *Home) IssueHolderCode(p HolderPermission) (code string, expiresAt trust.Time, err error) {
	p.Identifier = identifier.Canonical(p.Identifier)
	if err := h.validateHolderPermission(&p); err != nil {
		return "", 0, err
	}

	expiresAt = h.cfg.Now() + holderCodeLifetime
	return h.makeHolderCode(&p, expiresAt, randomID()), expiresAt, nil
}

func (h *Home) makeHolderCode(p *HolderPermission, expiresAt trust.Time, nonce [16]byte) string {
	header := append(binary.BigEndian.AppendUint32(nil, uint32(expiresAt)), byte(cmp.Or(p.CopyDays, defaultCopyDays)))
	header = append(header, nonce[:holderCodeHeaderSize-len(header)]...)
	return base32.StdEncoding.EncodeToString(append(header, h.holderCodeMAC(header, p)...))
}

func (h *Home) holderCodeMAC(header []byte, p *HolderPermission) []byte {
	domain := "code"
	if p.Original {
		domain = "code-for-original"
	}

	sum := h.cfg.keyedDigest(domain,
		string(header), p.Identifier, string(p.Province), string(p.Authority), p.Purpose, string(p.Operation))
	return sum[:holderCodeMACSize]
}

// A verifiedHolderCode is a holder's code that has been verified against a query.
type verifiedHolderCode struct {
	spentKey         state.TTLKey
	copyLifetimeDays int
	allowsOriginal   bool
}

// verifyHolderCode checks that the holder's code in q allows one of the operations. It may miss a
// recent use of the code on another node; spendHolderCode makes the final decision.
func (h *Home) verifyHolderCode(q *query.Query, operations ...query.Operation) (code verifiedHolderCode, _ error) {
	if identifier.Check(q.Identifier) != nil {
		return code, refusal.ErrIssuerNeeded
	}

	raw, err := base32.StdEncoding.DecodeString(strings.ToUpper(strings.Join(strings.Fields(q.HolderCode), "")))
	if err != nil || len(raw) != holderCodeHeaderSize+holderCodeMACSize {
		return code, refusal.ErrHolderCodeWrong
	}

	permission, ok := h.findPermission(raw, q, operations)
	if !ok {
		return code, refusal.ErrHolderCodeWrong
	}

	expiresAt := trust.Time(binary.BigEndian.Uint32(raw))
	code = verifiedHolderCode{
		spentKey:         h.cfg.deriveTTLKey(state.NamespaceSpentCodes, expiresAt, "spent", string(raw)),
		copyLifetimeDays: int(raw[4]),
		allowsOriginal:   permission.Original,
	}
	if h.cfg.Now() > code.spentKey.ExpiresAt {
		return code, refusal.ErrHolderCodeExpired
	}

	spentMarker, err := h.cfg.loadTTLValue(code.spentKey)
	if spentMarker != nil || code.spentKey.MayBeLost(h.cfg.Registry.View().LossReport) {
		return code, refusal.ErrHolderCodeUsed
	}

	return code, err
}

// findPermission returns the permission for which a decoded holder's code was issued. A code has
// only the MAC of its permission, so this tries each permission that would allow q.
func (h *Home) findPermission(code []byte, q *query.Query, operations []query.Operation) (HolderPermission, bool) {
	header, mac := code[:holderCodeHeaderSize], code[holderCodeHeaderSize:]
	p := HolderPermission{Identifier: q.Identifier, Province: q.From, Authority: q.Authority, Purpose: q.Purpose}
	for _, p.Operation = range append([]query.Operation{""}, operations...) {
		for _, p.Original = range []bool{false, true} {
			if hmac.Equal(mac, h.holderCodeMAC(header, &p)) {
				return p, true
			}
		}
	}

	return HolderPermission{}, false
}

// spendHolderCode marks a code as used. It succeeds only once per code across the whole cluster.
func (h *Home) spendHolderCode(ctx context.Context, code verifiedHolderCode) error {
	attemptID := randomID()
	switch err := h.cfg.RaftState.ClaimTTLKey(ctx, code.spentKey, attemptID[:]); {
	case !isConflict(err):
		return err
	case h.cfg.Now() > code.spentKey.ExpiresAt:
		return refusal.ErrHolderCodeExpired
	}

	return refusal.ErrHolderCodeUsed
}
