package verdict_test

import (
	"crypto/rand"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/sdjwt"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

// bound makes the credential an SD-JWT that is bound to leafKey, of the police as before.
func (w *world) bound() []byte {
	return w.sdjwt(func(c *sdjwt.Contents) { c.Holder = sdjwt.HolderSM2(keys().leafKey.Public()) })
}

func (w *world) sdjwt(change func(c *sdjwt.Contents)) []byte {
	w.t.Helper()
	w.police().Formats = []string{sdjwt.Format}
	contents := sdjwt.Contents{
		Province: shanghai, Anchor: "police", Type: residence, Authority: police, Handle: handle, Issued: issued, Expires: now + day,
		Hidden: []strictjson.Member{{Name: "name", Value: strictjson.Value{Kind: strictjson.String, Text: "张三"}}},
	}
	change(&contents)
	token := must(sdjwt.Issue(rand.Reader, contents, keys().policeKey))
	w.show(token)
	return token
}

func (w *world) show(token []byte) { w.c = must(must(sdjwt.Parse(token)).Credential()) }

// prove presents the bound credential with a proof made at the given time.
func (w *world) prove(audience, nonce string, at trust.Time, by *sm2sig.PrivateKey) {
	token := w.bound()
	if by != keys().leafKey { // attach the proof to a credential that is bound to another key
		other := w.sdjwt(func(c *sdjwt.Contents) { c.Holder = sdjwt.HolderSM2(by.Public()) })
		proof := must(sdjwt.Bind(other, audience, nonce, at, by))[len(other):]
		w.show(append(token, proof...))
		return
	}
	w.show(must(sdjwt.Bind(token, audience, nonce, at, by)))
}

func demandProof(w *world) { w.q.Nonce, w.q.Audience = "n-1", "hall" }

var holderRows = []row{
	{"dates that may be withheld", func(w *world) { w.c.DatesWithheld = true }, verdict.Indeterminate, codes{verdict.DatesWithheld}},
	{"an SD-JWT, bound to nobody", func(w *world) { w.sdjwt(func(*sdjwt.Contents) {}) }, verdict.Valid, nil},
	{"bound to nobody, a proof asked for", func(w *world) { w.sdjwt(func(*sdjwt.Contents) {}); demandProof(w) }, verdict.Invalid, codes{verdict.HolderProofAbsent}},
	{"a code, a proof asked for", demandProof, verdict.Invalid, codes{verdict.HolderProofAbsent}},
	{"bound, nothing proved, nothing asked", func(w *world) { w.bound() }, verdict.Valid, codes{verdict.HolderNotProved}},
	{"bound, nothing proved, a proof asked for", func(w *world) { w.bound(); demandProof(w) }, verdict.Invalid, codes{verdict.HolderProofAbsent}},
	{"proved as asked", func(w *world) { w.prove("hall", "n-1", now-60, keys().leafKey); demandProof(w) }, verdict.Valid, nil},
	{"proved, nothing asked", func(w *world) { w.prove("hall", "n-1", now-60, keys().leafKey) }, verdict.Valid, nil},
	{"proved for another nonce", func(w *world) { w.prove("hall", "n-2", now, keys().leafKey); demandProof(w) }, verdict.Invalid, codes{verdict.HolderProofForOther}},
	{"proved for another verifier", func(w *world) { w.prove("bank", "n-1", now, keys().leafKey); demandProof(w) }, verdict.Invalid, codes{verdict.HolderProofForOther}},
	{"proved with another key", func(w *world) { w.prove("hall", "n-1", now, keys().secondKey) }, verdict.Invalid, codes{verdict.HolderProofInvalid}},
	{"proved long ago", func(w *world) { w.prove("hall", "n-1", now-600, keys().leafKey) }, verdict.Invalid, codes{verdict.HolderProofTime}},
	{"proved in the future", func(w *world) { w.prove("hall", "n-1", now+600, keys().leafKey) }, verdict.Invalid, codes{verdict.HolderProofTime}},
	{"proved long ago, by a clock in doubt", func(w *world) {
		w.prove("hall", "n-1", now-600, keys().leafKey)
		w.q.ClockInDoubt = true
	}, verdict.Indeterminate, codes{verdict.ClockInDoubt, verdict.ClockInDoubt, verdict.ClockInDoubt}}, // of steps 6, 7 and 9
	{"an SD-JWT where only codes are granted", func(w *world) {
		w.sdjwt(func(*sdjwt.Contents) {})
		w.police().Formats = []string{"HT1"}
	}, verdict.Indeterminate, codes{verdict.FormatNotGranted}},
	{"an SD-JWT that was revoked", func(w *world) {
		w.sdjwt(func(*sdjwt.Contents) {})
		w.state(statuslog.StatusRevoked, now-day)
	}, verdict.Invalid, codes{verdict.CredentialRevoked}},
}
