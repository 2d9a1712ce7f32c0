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

// Two authorities list the same certificate. Either may change the status of a file sealed with it,
// until one of them affirms the file.
func TestWhoseFileUnderASharedCertificate(t *testing.T) {
	t.Parallel()
	w := newIsolatedWorld(t)
	platform := ofdtest.Identity{Key: w.SigningIssuer.Key}
	platform.Certificate = w.CA.Certify(certs.Template{CommonName: "platform"}, platform.Key.Public())
	trusttest.Must(0, w.PublishList(t.Context(), func(l *list.List) {
		l.SubjectKeyDigest = w.key1.Digest()
		for _, a := range l.Anchors {
			if a.ID == w.SigningIssuer.ID || a.ID == w.OperatedIssuer.ID {
				a.ID = "platform-" + a.ID
				a.Certificate = platform.Certificate.Raw
				a.StatusKeys = nil
				a.StatusSigner = list.SignerOperator
				a.Formats = []string{ofd.Format}
				l.Anchors = append(l.Anchors, a)
			}
		}
	}))

	server := w.newServerWithKeys(w.key1)
	newSealedFile := func(by ofdtest.Identity, fields ...string) ofdtest.Files {
		signing := ofdtest.SignOptions{Value: ofdtest.Value{Form: ofdtest.FormMessage, Signer: by}}
		return ofdtest.Document(fields...).Sign(t, signing)
	}
	withoutEvents := newSealedFile(platform)
	affirmed := newSealedFile(platform, "备注", "1")
	numbered := newSealedFile(platform, "ZZBS", "L-1")
	unlisted := newSealedFile(ofdtest.NewRootCA(t, "other"), "ZZBS", "L-1")
	affirmation := permanentAffirmation(sm3.Sum(affirmed.Data("Doc_0/Signs/Sign_0/Signature.xml")), "")
	events := api.Events{Authority: w.OperatedIssuer.Code, Events: []api.Event{affirmation}}
	apitest.ReadJSON(t, server.Send(apitest.Request{
		Method:      http.MethodPost,
		Path:        apitest.BatchesPath,
		ContentType: route.JSONMediaType,
		Token:       w.OperatedIssuerToken,
		Body:        string(trusttest.Must(strictjson.Marshal(events))),
	}), new(api.Receipt))

	type attribution struct{ mayChange, unattributed, foreign, refused bool }
	unattributed := attribution{mayChange: true, unattributed: true}
	for _, c := range []struct {
		name, token string
		file        ofdtest.Files
		want        attribution
	}{
		{"without events, for one", w.SigningIssuerToken, withoutEvents, unattributed},
		{"without events, for the other", w.OperatedIssuerToken, withoutEvents, unattributed},
		{"affirmed by the caller", w.OperatedIssuerToken, affirmed, attribution{mayChange: true}},
		{"affirmed by the other", w.SigningIssuerToken, affirmed, attribution{foreign: true, refused: true}},
		{"with an identifier, for one", w.SigningIssuerToken, numbered, unattributed},
		{"with an identifier, for the other", w.OperatedIssuerToken, numbered, unattributed},
		{"of an unlisted signer", w.SigningIssuerToken, unlisted, attribution{refused: true}},
	} {
		var h api.History
		apitest.ReadJSON(t, server.Send(apitest.Request{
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
