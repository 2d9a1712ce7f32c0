package sharing

import (
	"cmp"
	"encoding/json"
	"strings"

	"github.com/hutong-project/hutong/node/services/sharing/dialect"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/ask"
	"github.com/hutong-project/hutong/trust/credential/identifier"
)

// beginConsent asks the holder's home for a confirmation on the phone. The trxId names that province, so that any node can poll.
func beginConsent(x *exchange) (any, error) {
	q := x.question(ask.Consent)
	r := ask.ConsentRequest{Scanned: x.required("qrcode"), Types: x.in.Texts(x.take("certCodes")), Operation: ask.Info}
	x.require("certCodes", len(r.Types) > 0)
	q.Identifier = identifierIn(r.Scanned)
	q.Home = cmp.Or(q.Home, x.cfg.homeOfCode(r.Scanned))
	s, err := consent(x, q, r)
	return dialect.Object{"trxId": string(q.Home) + "-" + s.ID}, err
}

// homeOfCode returns the province of a scanned code, or "" if it is unknown. The longest configured start wins.
func (c *Config) homeOfCode(text string) (home trust.Province) {
	if id := identifierIn(text); id != "" && c.HomeOf != nil {
		home, _ = c.HomeOf(id) // the Asker reports the failure
		return home
	}
	longest := 0
	for start, province := range c.Settings.QRCodes {
		if strings.HasPrefix(text, start) && len(start) > longest {
			home, longest = province, len(start)
		}
	}
	return home
}

func consent(x *exchange, q ask.Question, r ask.ConsentRequest) (s ask.ConsentState, err error) {
	if q.Body, err = json.Marshal(r); err != nil {
		return s, err
	}
	a, err := x.ask(q)
	if err == nil {
		err = json.Unmarshal(a.Body, &s)
	}
	return s, err
}

func pollConsent(x *exchange) (trust.Province, ask.ConsentState, error) {
	home, id, _ := strings.Cut(x.text("trxId"), "-")
	x.require("trxId", id != "")
	s, err := consent(x, ask.Question{Operation: ask.Consent, Home: trust.Province(home)}, ask.ConsentRequest{ID: id})
	return trust.Province(home), s, err
}

func consentStatus(x *exchange) (any, error) {
	_, s, err := pollConsent(x)
	const refused = 3
	return dialect.Object{"verifyStatus": cmp.Or(map[string]int{ask.ConsentPending: 1, ask.ConsentGranted: 2}[s.State], refused)}, err
}

// infoByConsent spends the holder's codes for one type. The purpose is the one that the holder confirmed.
func infoByConsent(x *exchange) (any, error) {
	q, credentialType := x.question(ask.Info), x.required("certTypeCode")
	home, s, err := pollConsent(x)
	if err != nil {
		return nil, err
	}
	var list []any
	none := refuse(ask.NotAllowed, "持证人未授权 the holder has not consented")
	for _, g := range s.Grants[:min(len(s.Grants), maxByHolder)] {
		if licence, _, _ := identifier.ParseLicence(g.Identifier); licence.Type != credentialType {
			continue
		}
		q.Home, q.Purpose, q.Identifier, q.HolderCode = home, s.Purpose, g.Identifier, g.HolderCode
		switch a, err := x.askInForce(q); {
		case err == nil:
			list = append(list, dialect.ShortNames(a.Fields))
		case a.Outcome == ask.Answered, a.Reason == statusUnclear: // not in force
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
