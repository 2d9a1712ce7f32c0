//go:build integration

package issuing_test

import (
	"encoding/hex"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/node/testbed/apitest"
	"github.com/hutong-project/hutong/node/testbed/sample"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// TestEventsByIdentifier checks that a credential keeps its subject across a key rotation and that
// identifiers and keys do not leak.
func TestEventsByIdentifier(t *testing.T) {
	k := newKeyed(t)
	f := k.holding(k.one, k.two)
	apitest.WantProblem(t, f.Send(k.said(apitest.LicenceID, "revoked")).Result(), http.StatusConflict, "no-subject-key")
	apitest.WantProblem(t, f.Send(k.asked(apitest.LicenceID, k.OperatedIssuerToken)).Result(), http.StatusConflict,
		"no-subject-key")
	k.name(k.one)

	var receipt api.Receipt
	apitest.ReadJSON(t, f.Send(k.said(strings.ToLower(apitest.LicenceID), "suspended")), &receipt)
	if err := k.WaitForHead(t.Context()); err != nil {
		t.Fatal(err)
	}

	var status api.CredentialStatus
	apitest.ReadJSON(t, f.Send(k.asked(apitest.LicenceID, k.OperatedIssuerToken)), &status)
	if len(status.Statuses) != 1 ||
		status.Statuses[0].Status != statuslog.StatusSuspended ||
		status.Subject != k.one.Subject(apitest.LicenceID) {
		t.Errorf("status = %+v, want suspended under the subject of the key", status)
	}

	apitest.ReadJSON(t, f.Send(k.asked(apitest.LicenceID, k.SigningIssuerToken)), &status)
	if len(status.Statuses) != 0 {
		t.Errorf("status for another authority = %+v, want none", status)
	}

	apitest.ReadJSON(t, f.Send(k.asked(apitest.OtherLicenceID, k.OperatedIssuerToken)), &status)
	if len(status.Statuses) != 0 || status.Subject != k.one.Subject(apitest.OtherLicenceID) {
		t.Errorf("status of another credential = %+v, want none", status)
	}

	k.name(k.two, k.one)
	apitest.ReadJSON(t, f.Send(k.said(apitest.LicenceID, "valid")), &receipt) // must use the subject of the suspension
	status = api.CredentialStatus{}
	apitest.ReadJSON(t, f.Send(k.asked(apitest.LicenceID, k.OperatedIssuerToken)), &status)
	if len(status.Statuses) != 1 || status.Statuses[0].Status != statuslog.StatusValid {
		t.Errorf("status after the lift = %+v, want valid", status)
	}

	// the next version, so it supersedes under that subject too
	apitest.ReadJSON(t, f.Send(k.said(apitest.OtherLicenceID, "revoked")), &receipt)
	if err := k.WaitForHead(t.Context()); err != nil {
		t.Fatal(err)
	}

	tx := k.Registry.ReadTx()
	defer tx.Close()

	for subject, want := range map[trust.Subject]int{
		k.one.Subject(apitest.LicenceID):      2,
		k.two.Subject(apitest.LicenceID):      0,
		k.one.Subject(apitest.OtherLicenceID): 0,
		k.two.Subject(apitest.OtherLicenceID): 1,
	} {
		entries, err := tx.Events(sample.Code, "", statuslog.KindCredential, subject)
		if err != nil || len(entries) != want {
			t.Errorf("events of a subject = %d, %v, want %d", len(entries), err, want)
		}
	}

	for _, secret := range []string{
		apitest.LicenceID,
		"20230000403",
		hex.EncodeToString(k.one.Bytes()),
		hex.EncodeToString(k.two.Bytes()),
	} {
		if strings.Contains(strings.ToUpper(f.Log.String()), strings.ToUpper(secret)) {
			t.Errorf("the log holds %q: %s", secret, f.Log)
		}
	}
}

// A revocation by either name reaches the other, although the subject key changed after the code
// was issued.
func TestHandleAndIdentifierShareAStatus(t *testing.T) {
	k := newKeyed(t)
	f := k.holding(k.one, k.two)
	k.name(k.one)
	lookUp := func(in api.StatusRequest) (status api.CredentialStatus) {
		in.Province = sample.Code
		body := apitest.Must[[]byte](t)(strictjson.Marshal(in))
		apitest.ReadJSON(t, f.Send(apitest.Request{
			Method:      http.MethodPost,
			Path:        apitest.StatusPath,
			ContentType: route.JSONMediaType,
			Token:       k.OperatedIssuerToken,
			Body:        string(body),
		}), &status)
		return status
	}

	var ids, handles [2]string
	for i := range ids {
		ids[i] = apitest.Must[identifier.Licence](t)(identifier.NewLicence(
			sample.CredentialType,
			k.OperatedIssuer.Code,
			fmt.Sprint(i),
			1,
		)).Text()
		handles[i] = lookUp(api.StatusRequest{Identifier: ids[i]}).Handle
	}

	k.name(k.two, k.one)
	if got := lookUp(api.StatusRequest{Identifier: ids[0]}).Handle; got != handles[0] || got == "" {
		t.Fatalf("handle after the rotation = %q, want %q", got, handles[0])
	}

	if got := lookUp(api.StatusRequest{Identifier: apitest.LicenceID}).Handle; got != "" {
		t.Errorf("handle of a type without codes = %q, want none", got)
	}

	body := apitest.Must[[]byte](t)(strictjson.Marshal(api.Events{
		Authority: k.OperatedIssuer.Code,
		Events: []api.Event{
			{Identifier: strings.TrimPrefix(ids[0], identifier.RootOID+"."), Status: "revoked"},
			{Handle: handles[1], Status: "revoked"},
		},
	}))
	apitest.ReadJSON(
		t,
		f.Send(apitest.Request{
			Method:      http.MethodPost,
			Path:        apitest.BatchesPath,
			ContentType: route.JSONMediaType,
			Token:       k.OperatedIssuerToken,
			Body:        string(body),
		}),
		new(api.Receipt),
	)
	for _, other := range []api.StatusRequest{{Handle: handles[0]}, {Identifier: ids[1]}} {
		if got := lookUp(other).Statuses; len(got) != 1 || got[0].Status != statuslog.StatusRevoked {
			t.Errorf("statuses of %+v = %+v, want revoked", other, got)
		}
	}

	apitest.WantProblem(t, f.Send(k.said("JY23101010000002", "revoked")).Result(), http.StatusBadRequest, "malformed")
	apitest.WantProblem(t, f.Send(k.asked("JY23101010000002", k.OperatedIssuerToken)).Result(), http.StatusBadRequest,
		"malformed")
}
