package sharing

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/node/query/sharing/dialect"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/query"
)

// shownPrefix starts a trxId that holds, encrypted, the one-time codes for which a live code was
// exchanged.
const shownPrefix = "shown"

// beginConsent takes a live code as the holder's consent, if its home does. For a text with an
// identifier it asks the home for a confirmation on the phone. The trxId has all that any node
// needs to continue.
func beginConsent(x *exchange) (any, error) {
	q := x.query(query.Consent)
	code := x.required("qrcode")
	types := x.in.Texts(x.take("certCodes"))
	x.require("certCodes", len(types) > 0)
	if q.Identifier = dialect.IdentifierIn(code); q.Identifier == "" {
		return exchangeCode(x, q, code, types)
	}

	if !hasType(q.Identifier, types...) {
		if err := x.check(); err != nil {
			return nil, err
		}

		return nil, refuse(query.NotFound, "")
	}

	if q.Home == "" && x.cfg.HomeOf != nil {
		q.Home, _ = x.cfg.HomeOf(q.Identifier) // the Sender reports the failure
	}

	s, err := consent(x, q, query.ConsentRequest{Operation: query.Info})
	return dialect.Object{"trxId": string(q.Home) + "-" + s.ID}, err
}

func exchangeCode(x *exchange, q query.Query, code string, types []string) (any, error) {
	v, inForce, err := x.resolve(q, code)
	if err != nil {
		return nil, err
	}

	s := query.ConsentState{
		ID:      string(v.Home.Province),
		State:   query.ConsentGranted,
		Expires: x.cfg.Now().Add(linkLifetime),
		Purpose: q.Purpose,
	}
	for _, l := range inForce {
		if l.HolderCode != "" && slices.Contains(types, l.Type) {
			s.Grants = append(s.Grants, query.ConsentGrant{Identifier: l.Identifier, HolderCode: l.HolderCode})
		}
	}

	if s.Grants == nil {
		return nil, refuse(
			query.NotAllowed,
			"发证省不凭此码提供这些证照的信息 the home province does not take this code as consent for these types",
		)
	}

	plain, err := json.Marshal(s)
	return dialect.Object{
		"trxId": shownPrefix + "-" + base64.RawURLEncoding.EncodeToString(x.links.Encrypt(plain, []byte(shownPrefix))),
	}, err
}

// openShown reverses exchangeCode. The one-time codes work only for the office that presented the
// live code.
func openShown(x *exchange, id string) (trust.Province, query.ConsentState, error) {
	var s query.ConsentState
	encrypted, badText := base64.RawURLEncoding.DecodeString(id)
	plain, err := x.links.Decrypt(encrypted, []byte(shownPrefix))
	if badText != nil || err != nil || json.Unmarshal(plain, &s) != nil {
		return "", s, refuse(query.Malformed, "trxId")
	}

	if x.cfg.Now() > s.Expires {
		s.State = query.ConsentExpired
		s.Grants = nil
	}

	return trust.Province(s.ID), s, x.check()
}

func consent(x *exchange, q query.Query, r query.ConsentRequest) (s query.ConsentState, err error) {
	if q.Body, err = json.Marshal(r); err != nil {
		return s, err
	}

	a, err := x.ask(q)
	if err == nil {
		err = json.Unmarshal(a.Body, &s)
	}

	return s, err
}

func pollConsent(x *exchange) (trust.Province, query.ConsentState, error) {
	home, id, _ := strings.Cut(x.text("trxId"), "-")
	x.require("trxId", id != "")
	if home == shownPrefix {
		return openShown(x, id)
	}

	s, err := consent(
		x,
		query.Query{Operation: query.Consent, Home: trust.Province(home)},
		query.ConsentRequest{ID: id},
	)
	return trust.Province(home), s, err
}

func consentStatus(x *exchange) (any, error) {
	_, s, err := pollConsent(x)
	const refused = 3
	return dialect.Object{
		"verifyStatus": cmp.Or(map[string]int{query.ConsentPending: 1, query.ConsentGranted: 2}[s.State], refused),
	}, err
}

// infoByConsent spends the holder's codes for one type. The purpose is the one that the holder
// confirmed.
func infoByConsent(x *exchange) (any, error) {
	q := x.query(query.Info)
	credentialType := x.required("certTypeCode")
	home, s, err := pollConsent(x)
	if err != nil {
		return nil, err
	}

	var list []any
	none := refuse(query.NotAllowed, "持证人未授权 the holder has not consented")
	for _, g := range s.Grants[:min(len(s.Grants), maxByHolder)] {
		if licence, _ := identifier.ParseName(g.Identifier); licence.Type != credentialType {
			continue
		}

		q.Home = home
		q.Purpose = s.Purpose
		q.Identifier = g.Identifier
		q.HolderCode = g.HolderCode
		switch a, err := x.askInForce(q); {
		case err == nil:
			list = append(list, dialect.ShortNames(a.Fields))
		case a.Outcome == query.Answered, a.Reason == statusUnclear: // not in force
			none = err
		default:
			return nil, err
		}
	}

	if list == nil {
		return nil, none
	}

	return list, nil
}
