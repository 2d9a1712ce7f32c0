package queries

import (
	"cmp"
	"context"
	"crypto/hmac"
	"encoding/base32"
	"encoding/binary"
	"errors"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/query"
)

const (
	codeLifetime    = state.NoteLifetime
	defaultCopyDays = 30
	maxCopyDays     = 90

	// A code consists of its expiry (4 bytes), the days of a copy (1), a nonce (5) and a MAC over
	// these and the Permission.
	codeHead = 10
	codeMAC  = 10
)

// A Permission describes the one query that a holder has allowed.
type Permission struct {
	Identifier string
	Province   trust.Province // of the requester
	Authority  identifier.USCC
	Purpose    string
	Operation  query.Operation // Info or Copy; empty means either
	CopyDays   int             // the longest lifetime of a copy: 1 to 90; default 30
}

func needsCode(op query.Operation) bool { return op == "" || op == query.Info || op == query.Copy }

func (h *Home) checkPermission(p *Permission) error {
	q := query.Query{
		ID:         query.NewID(),
		Time:       h.cfg.Now(),
		From:       p.Province,
		Home:       h.cfg.Own,
		Operation:  query.Copy,
		Authority:  p.Authority,
		Purpose:    p.Purpose,
		Identifier: p.Identifier,
	}
	if r, ok := errors.AsType[*refusal](checkQuery(&q)); ok {
		return trust.Refuse(trust.Malformed, "%s", messages[r.reason].en)
	}

	// a local name without its issuer could be another person's licence
	if err := identifier.Check(p.Identifier); err != nil {
		return err
	}

	if !needsCode(p.Operation) || p.CopyDays < 0 || p.CopyDays > maxCopyDays {
		return trust.Refuse(trust.Malformed, "want the operation info or copy, and at most %d days", maxCopyDays)
	}

	return nil
}

// IssueCode returns a holder's code and its last valid second. It stores nothing. The caller must
// have authenticated the holder platform. The error is a Malformed refusal.
func (h *Home) IssueCode(p Permission) (code string, expires trust.Time, err error) {
	p.Identifier = identifier.Canonical(p.Identifier)
	if err := h.checkPermission(&p); err != nil {
		return "", 0, err
	}

	expires = h.cfg.Now() + codeLifetime
	return h.makeCode(&p, expires, random()), expires, nil
}

func (h *Home) makeCode(p *Permission, expires trust.Time, nonce [16]byte) string {
	head := append(binary.BigEndian.AppendUint32(nil, uint32(expires)), byte(cmp.Or(p.CopyDays, defaultCopyDays)))
	head = append(head, nonce[:codeHead-len(head)]...)
	return base32.StdEncoding.EncodeToString(append(head, h.codeMAC(head, p)...))
}

func (h *Home) codeMAC(head []byte, p *Permission) []byte {
	sum := h.cfg.digest(
		"code", string(head), p.Identifier, string(p.Province), string(p.Authority), p.Purpose,
		string(p.Operation),
	)
	return sum[:codeMAC]
}

// An openedCode is a holder's code that fits a query.
type openedCode struct {
	key      state.NoteKey
	copyDays int
}

// openCode checks that the code of q allows one of the operations. It may miss a recent use on
// another node; spend decides.
func (h *Home) openCode(q *query.Query, operations ...query.Operation) (code openedCode, _ error) {
	if identifier.Check(q.Identifier) != nil {
		return code, errIssuerNeeded
	}

	raw, err := base32.StdEncoding.DecodeString(strings.ToUpper(strings.Join(strings.Fields(q.HolderCode), "")))
	if err != nil || len(raw) != codeHead+codeMAC {
		return code, errWrongCode
	}

	fits := func(op query.Operation) bool {
		p := Permission{
			Identifier: q.Identifier,
			Province:   q.From,
			Authority:  q.Authority,
			Purpose:    q.Purpose,
			Operation:  op,
		}
		return hmac.Equal(raw[codeHead:], h.codeMAC(raw[:codeHead], &p))
	}
	if !fits("") && !slices.ContainsFunc(operations, fits) {
		return code, errWrongCode
	}

	code = openedCode{
		h.cfg.noteKey(state.SpaceSpentCodes, trust.Time(binary.BigEndian.Uint32(raw)), "spent", string(raw)),
		int(raw[4]),
	}
	if h.cfg.Now() > code.key.ExpiresAt {
		return code, errCodeExpired
	}

	spent, err := h.cfg.note(code.key)
	if spent != nil || code.key.MayBeLost(h.cfg.Registry.View().LossReport) {
		return code, errCodeUsed
	}

	return code, err
}

// spend succeeds once for each code in the whole cluster.
func (h *Home) spend(ctx context.Context, code openedCode) error {
	attempt := random()
	switch err := h.cfg.RaftState.ClaimNote(ctx, code.key, attempt[:]); {
	case !isConflict(err):
		return err
	case h.cfg.Now() > code.key.ExpiresAt:
		return errCodeExpired
	}

	return errCodeUsed
}
