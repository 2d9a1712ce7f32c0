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

// liveCodeTrxPrefix marks a trxId that contains, in encrypted form, the one-time codes for which a
// live code was exchanged.
const liveCodeTrxPrefix = "shown"

// handleBeginConsent accepts a live code as the holder's consent if the code's home province does.
// If the scanned text contains an identifier, it asks the home province to have the holder confirm
// on their phone. The trxId contains everything that any node needs to continue.
func handleBeginConsent(x *exchange) (any, error) {
	q := x.readQuery(query.OpConsent)
	code := x.takeRequired("qrcode")
	types := x.reader.Texts(x.takeMember("certCodes"))
	x.requireMember("certCodes", len(types) > 0)
	if q.Identifier = dialect.FindIdentifier(code); q.Identifier == "" {
		return redeemLiveCode(x, q, code, types)
	}

	if !hasType(q.Identifier, types...) {
		if err := x.checkInput(); err != nil {
			return nil, err
		}

		return nil, refuse(query.NotFound, "")
	}

	if q.Home == "" && x.cfg.HomeOf != nil {
		q.Home, _ = x.cfg.HomeOf(q.Identifier) // the Sender reports the failure
	}

	s, err := sendConsentQuery(x, q, query.ConsentRequest{Operation: query.OpInfo})
	return dialect.Object{"trxId": string(q.Home) + "-" + s.ID}, err
}

func redeemLiveCode(x *exchange, q query.Query, code string, types []string) (any, error) {
	v, activeLicences, err := x.resolveCode(q, code)
	if err != nil {
		return nil, err
	}

	consentState := query.ConsentState{
		ID:      string(v.Home.Province),
		State:   query.ConsentGranted,
		Expires: x.cfg.Now().Add(linkLifetime),
		Purpose: q.Purpose,
	}
	for _, l := range activeLicences {
		if l.HolderCode != "" && slices.Contains(types, l.Type) {
			consentState.Grants = append(
				consentState.Grants,
				query.ConsentGrant{Identifier: l.Identifier, HolderCode: l.HolderCode},
			)
		}
	}

	if consentState.Grants == nil {
		return nil, refuse(query.NotAllowed,
			"发证省不凭此码提供这些证照的信息 the home province does not accept this code as consent for these types")
	}

	plaintext, err := json.Marshal(consentState)
	return dialect.Object{
		"trxId": liveCodeTrxPrefix + "-" + base64.RawURLEncoding.EncodeToString(
			x.linkCipher.Encrypt(plaintext, []byte(liveCodeTrxPrefix)),
		),
	}, err
}

// decryptTrxID decrypts a trxId that redeemLiveCode returned. The one-time codes work only for the
// office that presented the live code.
func decryptTrxID(x *exchange, id string) (trust.Province, query.ConsentState, error) {
	var consentState query.ConsentState
	ciphertext, decodeErr := base64.RawURLEncoding.DecodeString(id)
	plaintext, err := x.linkCipher.Decrypt(ciphertext, []byte(liveCodeTrxPrefix))
	if decodeErr != nil || err != nil || json.Unmarshal(plaintext, &consentState) != nil {
		return "", consentState, refuse(query.Malformed, "trxId")
	}

	if x.cfg.Now() > consentState.Expires {
		consentState.State = query.ConsentExpired
		consentState.Grants = nil
	}

	return trust.Province(consentState.ID), consentState, x.checkInput()
}

func sendConsentQuery(x *exchange, q query.Query, r query.ConsentRequest) (s query.ConsentState, err error) {
	if q.Body, err = json.Marshal(r); err != nil {
		return s, err
	}

	a, err := x.ask(q)
	if err != nil {
		return s, err
	}

	err = json.Unmarshal(a.Body, &s)
	return s, err
}

func pollConsent(x *exchange) (trust.Province, query.ConsentState, error) {
	home, id, _ := strings.Cut(x.takeText("trxId"), "-")
	x.requireMember("trxId", id != "")
	if home == liveCodeTrxPrefix {
		return decryptTrxID(x, id)
	}

	s, err := sendConsentQuery(
		x,
		query.Query{Operation: query.OpConsent, Home: trust.Province(home)},
		query.ConsentRequest{ID: id},
	)
	return trust.Province(home), s, err
}

func handleConsentStatus(x *exchange) (any, error) {
	_, s, err := pollConsent(x)
	const statusRefused = 3
	return dialect.Object{
		"verifyStatus": cmp.Or(
			map[string]int{query.ConsentPending: 1, query.ConsentGranted: 2}[s.State],
			statusRefused,
		),
	}, err
}

// handleInfoByConsent spends the holder's codes for one type. The purpose is the one that the
// holder confirmed.
func handleInfoByConsent(x *exchange) (any, error) {
	q := x.readQuery(query.OpInfo)
	credentialType := x.takeRequired("certTypeCode")
	home, consentState, err := pollConsent(x)
	if err != nil {
		return nil, err
	}

	var items []any
	noResultsErr := refuse(query.NotAllowed, "持证人未授权 the holder has not consented")
	for _, grant := range consentState.Grants[:min(len(consentState.Grants), maxLicencesPerHolder)] {
		if licence, _ := identifier.ParseName(grant.Identifier); licence.Type != credentialType {
			continue
		}

		q.Home = home
		q.Purpose = consentState.Purpose
		q.Identifier = grant.Identifier
		q.HolderCode = grant.HolderCode
		switch a, err := x.askInForce(q); {
		case err == nil:
			items = append(items, dialect.WithShortNames(a.Fields))
		case a.Outcome == query.Answered, a.Reason == reasonStatusUnclear: // not in force
			noResultsErr = err
		default:
			return nil, err
		}
	}

	if items == nil {
		return nil, noResultsErr
	}

	return items, nil
}
