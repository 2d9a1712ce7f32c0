package admin_test

import (
	"crypto/rand"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/admin/authority"
	"github.com/hutong-project/hutong/cmd/internal/admin/bundle"
	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/node/tools/keyserver/policy"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild"
	"github.com/hutong-project/hutong/trust/credential/qrcode"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict/receipt"
)

func must[T any](v T, err error) T { return trusttest.Must(v, err) }

// A recordingSigner signs everything and keeps the last message.
type recordingSigner struct {
	sm2sig.Remote
	key  *sm2sig.PrivateKey
	last []byte
}

func (s *recordingSigner) Sign(message []byte) ([]byte, error) {
	s.last = slices.Clone(message)
	return s.key.SignRaw(message)
}

type sample struct {
	roles, series string
	message       []byte
}

// sampleMessages returns what the formats' own encoders pass to a key, with the roles that may sign it.
func sampleMessages() (all []sample) {
	w := trusttest.NewWorld(trusttest.Config{})
	p := w.Admit("310000")
	now := w.Now()
	w.NextNational(nil)
	a := p.AddAuthority(trusttest.AuthorityConfig{ID: "police", Types: []string{"11100000000013338W011"}})
	s := &recordingSigner{key: p.OperatorKey()}
	key := sm2sig.NewRemote(s.key.Public(), s)
	addLastSigned := func(roles, series string, _ any) { all = append(all, sample{roles, series, s.last}) }
	signEnvelope := func(payloadType, payload string) any {
		return must(key.Sign(dsse.PAE(payloadType, []byte(payload))))
	}

	l := p.NextList(nil).List
	addLastSigned("national", "national", must(w.National().Sign(key)))
	addLastSigned("list", "list/310000", must(l.Sign(key)))
	addLastSigned("head", "head/310000", must(p.NextHead(now, nil).Sign(key)))
	addLastSigned("national", "", must(national.NewKey(key, national.RoleNational, "")))
	addLastSigned("list", "", must(national.NewKey(key, national.RoleList, "310000")))
	addLastSigned("head", "", must(national.NewKey(key, national.RoleHead, "310000")))
	for payloadType, roles := range map[string]string{
		receipt.PayloadType:                       "head",
		"application/vnd.hutong.feed+json":        "head",
		province.RequestType:                      "list head ca",
		authority.RequestType:                     "credential status",
		"application/vnd.hutong.signed-file+json": "config",
		bundle.PayloadType:                        "config",
		"application/vnd.hutong.settings+json":    "config",
		head.PayloadType:                          "",
		national.PayloadType:                      "",
		"text/plain":                              "",
	} {
		addLastSigned(roles, "", signEnvelope(payloadType, "{ }"))
	}

	addLastSigned(
		"audit",
		"audit/310000/a",
		signEnvelope("application/vnd.hutong.audit-signature+json",
			`{"log":"310000/a","number":1,"chain":"`+strings.Repeat("1", 64)+`"}`),
	)
	addLastSigned("login", "", must(key.Sign([]byte("\"@method\": GET\n\"@signature-params\": (\"@method\")"))))

	c := a.Claims()
	batch := a.DraftBatch(1, trusttest.Event(c.Handle, statuslog.StatusRevoked))
	addLastSigned("operator status", "", must(batch.Sign(key)))
	l.EncryptionKey = key.Public()
	addLastSigned(
		"operator",
		"",
		must(query.NewCipher("440000", key).EncryptAnswer(&query.Answer{Outcome: query.NotFound}, &query.Message{
			Raw: make([]byte, sm2sig.RawSignatureSize),
		}, &l)),
	)

	certificate := must(certs.CreateSelfSigned(rand.Reader, certs.Template{
		CommonName: "a",
		NotBefore:  now,
		NotAfter:   now + 1,
		IsCA:       true,
	}, key))
	addLastSigned("root ca login", "", certificate)
	addLastSigned(
		"root ca",
		"",
		must(certs.MakeCRL(
			certs.CRLTemplate{ThisUpdate: now, NextUpdate: now + 1},
			must(certs.Parse(certificate)),
			key,
		)),
	)
	addLastSigned("tlcp-sign", "", must(key.Sign(make([]byte, 32))))
	addLastSigned("tlcp-sign credential", "", must(certs.MakeCSR(rand.Reader, "a", key)))
	addLastSigned(
		"tlcp-sign",
		"",
		must(
			key.Sign(slices.Concat(make([]byte, 65), []byte{
				byte(len(certificate) >> 8),
				byte(len(certificate)),
			}, certificate)),
		),
	)

	addLastSigned("credential", "", must(qrcode.Encode(c, key, nil)))
	seal := must(ofdbuild.Sign(
		ofdbuild.SealInfo{Version: 4, CreatedAt: now, NotBefore: now, NotAfter: now}.DER(),
		key,
		certificate,
	))
	addLastSigned("credential", "", seal)
	addLastSigned("credential", "", must(ofdbuild.Document().Seal(seal, key, certificate, now)))
	return all
}

// Each sample is a real message with the key roles that may sign it and, if it is numbered, the
// series of its high-water mark. The policy refuses all other roles, and trailing bytes.
func TestEachRoleSignsOnlyItsStatements(t *testing.T) {
	for _, s := range sampleMessages() {
		for _, role := range keyclient.AllRoles {
			got, err := policy.CheckSign(role, s.message)
			if want := slices.Contains(strings.Fields(s.roles), string(role)); (err == nil) != want {
				t.Errorf("Sign(%s, %.70q) = %v, want allowed: %t", role, s.message, err, want)
			}

			m := got.HighWaterMark
			if err == nil && ((m == nil && s.series != "") || (m != nil && (m.Series != s.series || m.Number == 0))) {
				t.Errorf("the high-water mark of %s = %v, want one of %q", got.Kind, m, s.series)
			}

			longer := slices.Concat(s.message, []byte("\n!"))
			if err == nil {
				if _, err := policy.CheckSign(role, longer); err == nil {
					t.Errorf("%s signs %s with trailing bytes", role, got.Kind)
				}
			}
		}
	}
}

// No message that a verifier could take for a head gets past the high-water marks.
func FuzzSign(f *testing.F) {
	for _, s := range sampleMessages() {
		f.Add(s.message)
	}

	prefix := strings.TrimSuffix(string(dsse.PAE(head.PayloadType, nil)), "0 ")
	f.Fuzz(func(t *testing.T, message []byte) {
		for _, role := range keyclient.AllRoles {
			s, err := policy.CheckSign(role, message)
			if err == nil &&
				!role.IsForHandshakes() &&
				strings.HasPrefix(string(message), prefix) &&
				(role != keyclient.RoleHead || s.HighWaterMark == nil) {
				t.Errorf("%s signs %q as %+v", role, message, s)
			}
		}
	})
}
