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

// A credential keeps its subject across a key rotation, and neither identifiers nor keys appear in
// the server's log.
func TestEventsByIdentifier(t *testing.T) {
	w := newIsolatedWorld(t)
	server := w.newServerWithKeys(w.key1, w.key2)
	apitest.AssertProblem(t, server.Send(w.eventRequest(apitest.LicenceID, "revoked")).Result(),
		http.StatusConflict, "no-subject-key")
	apitest.AssertProblem(t, server.Send(w.lookupRequest(apitest.LicenceID, w.OperatedIssuerToken)).Result(),
		http.StatusConflict, "no-subject-key")
	w.publishSubjectKeys(w.key1)

	var receipt api.Receipt
	apitest.ReadJSON(t, server.Send(w.eventRequest(strings.ToLower(apitest.LicenceID), "suspended")), &receipt)
	if err := w.WaitForHead(t.Context()); err != nil {
		t.Fatal(err)
	}

	var status api.CredentialStatus
	apitest.ReadJSON(t, server.Send(w.lookupRequest(apitest.LicenceID, w.OperatedIssuerToken)), &status)
	if len(status.Statuses) != 1 || status.Statuses[0].Status != statuslog.StatusSuspended {
		t.Errorf("Statuses = %+v, want one suspension", status.Statuses)
	}

	if status.Subject != w.key1.Subject(apitest.LicenceID) {
		t.Errorf("Subject = %v, want %v", status.Subject, w.key1.Subject(apitest.LicenceID))
	}

	apitest.ReadJSON(t, server.Send(w.lookupRequest(apitest.LicenceID, w.SigningIssuerToken)), &status)
	if len(status.Statuses) != 0 {
		t.Errorf("status for another authority = %+v, want none", status)
	}

	apitest.ReadJSON(t, server.Send(w.lookupRequest(apitest.OtherLicenceID, w.OperatedIssuerToken)), &status)
	if len(status.Statuses) != 0 {
		t.Errorf("another credential: Statuses = %+v, want none", status.Statuses)
	}

	if status.Subject != w.key1.Subject(apitest.OtherLicenceID) {
		t.Errorf("another credential: Subject = %v, want %v", status.Subject, w.key1.Subject(apitest.OtherLicenceID))
	}

	w.publishSubjectKeys(w.key2, w.key1)
	// This event must use the subject of the suspension.
	apitest.ReadJSON(t, server.Send(w.eventRequest(apitest.LicenceID, "valid")), &receipt)
	status = api.CredentialStatus{}
	apitest.ReadJSON(t, server.Send(w.lookupRequest(apitest.LicenceID, w.OperatedIssuerToken)), &status)
	if len(status.Statuses) != 1 || status.Statuses[0].Status != statuslog.StatusValid {
		t.Errorf("status after the lift = %+v, want valid", status)
	}

	// A licence without earlier events gets its subject under the new key.
	apitest.ReadJSON(t, server.Send(w.eventRequest(apitest.OtherLicenceID, "revoked")), &receipt)
	if err := w.WaitForHead(t.Context()); err != nil {
		t.Fatal(err)
	}

	tx := w.Registry.ReadTx()
	defer tx.Close()

	for subject, want := range map[trust.Subject]int{
		w.key1.Subject(apitest.LicenceID):      2,
		w.key2.Subject(apitest.LicenceID):      0,
		w.key1.Subject(apitest.OtherLicenceID): 0,
		w.key2.Subject(apitest.OtherLicenceID): 1,
	} {
		entries, err := tx.Events(sample.Code, "", statuslog.KindCredential, subject)
		if err != nil || len(entries) != want {
			t.Errorf("events of a subject = %d, %v, want %d", len(entries), err, want)
		}
	}

	for _, secret := range []string{
		apitest.LicenceID,
		"20230000403",
		hex.EncodeToString(w.key1.Bytes()),
		hex.EncodeToString(w.key2.Bytes()),
	} {
		if strings.Contains(strings.ToUpper(server.Log.String()), strings.ToUpper(secret)) {
			t.Errorf("the log holds %q: %s", secret, server.Log)
		}
	}
}

// A revocation by either name reaches the other, although the subject key changed after the code
// was issued.
func TestHandleAndIdentifierShareAStatus(t *testing.T) {
	const printedNumber = "JY23101010000002" // not an identifier

	w := newIsolatedWorld(t)
	server := w.newServerWithKeys(w.key1, w.key2)
	w.publishSubjectKeys(w.key1)
	lookUp := func(in api.StatusRequest) (status api.CredentialStatus) {
		in.Province = sample.Code
		body := apitest.Must[[]byte](t)(strictjson.Marshal(in))
		apitest.ReadJSON(t, server.Send(apitest.Request{
			Method:      http.MethodPost,
			Path:        apitest.StatusPath,
			ContentType: route.JSONMediaType,
			Token:       w.OperatedIssuerToken,
			Body:        string(body),
		}), &status)
		return status
	}

	var ids, handles [2]string
	for i := range ids {
		ids[i] = apitest.Must[identifier.Licence](t)(identifier.NewLicence(
			sample.CredentialType,
			w.OperatedIssuer.Code,
			fmt.Sprint(i),
			1,
		)).Text()
		handles[i] = lookUp(api.StatusRequest{Identifier: ids[i]}).Handle
	}

	w.publishSubjectKeys(w.key2, w.key1)
	if got := lookUp(api.StatusRequest{Identifier: ids[0]}).Handle; got != handles[0] || got == "" {
		t.Fatalf("handle after the rotation = %q, want %q", got, handles[0])
	}

	if got := lookUp(api.StatusRequest{Identifier: apitest.LicenceID}).Handle; got != "" {
		t.Errorf("handle of a type without codes = %q, want none", got)
	}

	body := apitest.Must[[]byte](t)(strictjson.Marshal(api.Events{
		Authority: w.OperatedIssuer.Code,
		Events: []api.Event{
			{Identifier: strings.TrimPrefix(ids[0], identifier.RootOID+"."), Status: "revoked"},
			{Handle: handles[1], Status: "revoked"},
		},
	}))
	apitest.ReadJSON(
		t,
		server.Send(apitest.Request{
			Method:      http.MethodPost,
			Path:        apitest.BatchesPath,
			ContentType: route.JSONMediaType,
			Token:       w.OperatedIssuerToken,
			Body:        string(body),
		}),
		new(api.Receipt),
	)
	for _, other := range []api.StatusRequest{{Handle: handles[0]}, {Identifier: ids[1]}} {
		if got := lookUp(other).Statuses; len(got) != 1 || got[0].Status != statuslog.StatusRevoked {
			t.Errorf("statuses of %+v = %+v, want revoked", other, got)
		}
	}

	apitest.AssertProblem(t, server.Send(w.eventRequest(printedNumber, "revoked")).Result(),
		http.StatusBadRequest, "malformed")
	apitest.AssertProblem(t, server.Send(w.lookupRequest(printedNumber, w.OperatedIssuerToken)).Result(),
		http.StatusBadRequest, "malformed")
}
