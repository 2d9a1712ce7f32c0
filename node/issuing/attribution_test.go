package issuing_test

import (
	"net/http"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/node/testbed/apitest"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/credential/ofd"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// Two authorities list the certificate of one platform.
func TestWhoseFileUnderASharedCertificate(t *testing.T) {
	k := newKeyed(t)
	platform := ofdtest.Identity{Key: k.SigningIssuer.Key}
	platform.Certificate = k.CA.Certify(certs.Template{CommonName: "platform"}, platform.Key.Public())
	trusttest.Must(0, k.Publish(t.Context(), func(l *list.List) {
		l.SubjectKeyDigest = k.one.Digest()
		for _, a := range l.Anchors {
			if a.ID == k.SigningIssuer.ID || a.ID == k.OperatedIssuer.ID {
				a.ID = "platform-" + a.ID
				a.Certificate = platform.Certificate.Raw
				a.StatusKeys = nil
				a.StatusSigner = list.SignerOperator
				a.Formats = []string{ofd.Format}
				l.Anchors = append(l.Anchors, a)
			}
		}
	}))

	f := k.holding(k.one)
	seal := func(by ofdtest.Identity, fields ...string) ofdtest.Files {
		signing := ofdtest.SignOptions{Value: ofdtest.Value{Form: ofdtest.FormMessage, Signer: by}}
		return ofdtest.Document(fields...).Sign(t, signing)
	}
	silent := seal(platform)
	affirmed := seal(platform, "备注", "1")
	numbered := seal(platform, "ZZBS", "L-1")
	unlisted := seal(ofdtest.NewRootCA(t, "other"), "ZZBS", "L-1")
	affirmation := permanentAffirmation(sm3.Sum(affirmed.Data("Doc_0/Signs/Sign_0/Signature.xml")), "")
	events := api.Events{Authority: k.OperatedIssuer.Code, Events: []api.Event{affirmation}}
	apitest.ReadJSON(t, f.Send(apitest.Request{
		Method:      http.MethodPost,
		Path:        apitest.BatchesPath,
		ContentType: route.JSONMediaType,
		Token:       k.OperatedIssuerToken,
		Body:        string(trusttest.Must(strictjson.Marshal(events))),
	}), new(api.Receipt))

	type attribution struct{ mayChange, unattributed, foreign, refused bool }
	open := attribution{mayChange: true, unattributed: true}
	for _, c := range []struct {
		name, token string
		file        ofdtest.Files
		want        attribution
	}{
		{"without events, for one", k.SigningIssuerToken, silent, open},
		{"without events, for the other", k.OperatedIssuerToken, silent, open},
		{"affirmed by the caller", k.OperatedIssuerToken, affirmed, attribution{mayChange: true}},
		{"affirmed by the other", k.SigningIssuerToken, affirmed, attribution{foreign: true, refused: true}},
		{"with an identifier, for one", k.SigningIssuerToken, numbered, open},
		{"with an identifier, for the other", k.OperatedIssuerToken, numbered, open},
		{"of an unlisted signer", k.SigningIssuerToken, unlisted, attribution{refused: true}},
	} {
		var h api.History
		apitest.ReadJSON(t, f.Send(apitest.Request{
			Method:      http.MethodPost,
			Path:        "/v1/credentials/history",
			ContentType: formats.OFDType,
			Token:       c.token,
			Body:        string(c.file.Zip(t)),
		}), &h)

		got := attribution{!h.Subject.IsZero(), h.Unattributed, h.Foreign, h.Refusal != ""}
		if got != c.want {
			t.Errorf("the history of a file %s = %+v, want %+v; reasons: %v", c.name, got, c.want, h.Verdict.Reasons)
		}
	}
}
