//go:build integration

package issuing_test

import (
	"context"
	"crypto/rand"
	"crypto/x509/pkix"
	"encoding/json"
	"net/http"
	"testing"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/issuing"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/node/testbed/apitest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// TestImportCRL checks that a CRL is appended in batches, that a repeat has no effect, that a later
// CRL lifts a hold by omitting it, and that CRL numbers never decrease.
func TestImportCRL(t *testing.T) {
	w := apitest.SharedWorld(t)
	server := w.NewServer(t)
	now := trust.TimeOf(time.Now())
	var entries []certs.RevokedEntry
	for i := range 4 * statuslog.MaxEvents {
		entries = append(entries, certs.RevokedEntry{
			SerialDER: serialNumber(i),
			RevokedAt: now - 1000,
			Reason:    certs.KeyCompromise,
		})
	}

	for i := range statuslog.MaxEvents + 10 { // more events than fit in one batch
		entries = append(entries, certs.RevokedEntry{
			SerialDER: serialNumber(1<<20 + i),
			RevokedAt: now - 1000,
			Reason:    certs.CertificateHold,
		})
	}

	first := crlRequest(t, w, w.OperatedIssuerToken, numberedCRL(5, now-100, entries...))
	var result api.CRLImport
	busy := w.NewServerWith(
		t,
		func(c *apitest.Config) {
			c.IssuingConfig.StatusLog = &busyLog{StatusLog: c.IssuingConfig.StatusLog, remainingWrites: 1}
		},
	)
	apitest.ReadJSON(t, busy.Send(first), &result)
	if result.Complete {
		t.Fatal("busy after one batch: Complete = true, want false")
	}

	if result.New != statuslog.MaxEvents {
		t.Fatalf("busy after one batch: New = %v, want %v", result.New, statuslog.MaxEvents)
	}

	if len(result.Receipts) != 1 {
		t.Fatalf("busy after one batch: len(Receipts) = %d, want 1", len(result.Receipts))
	}

	if got := busy.Send(first).Code; got != http.StatusServiceUnavailable {
		t.Fatalf("busy without progress: status %d, want 503", got)
	}

	apitest.ReadJSON(t, server.Send(first), &result)
	if result.Complete {
		t.Fatal("first import: Complete = true, want false")
	}

	if result.New != issuing.MaxCRLEvents {
		t.Fatalf("first import: New = %v, want %v", result.New, issuing.MaxCRLEvents)
	}

	if len(result.Receipts) != 4 {
		t.Fatalf("first import: len(Receipts) = %d, want 4", len(result.Receipts))
	}

	if result.Entries != len(entries) {
		t.Fatalf("first import: Entries = %v, want %v", result.Entries, len(entries))
	}

	if result.Number != "5" {
		t.Fatalf("first import: Number = %q, want 5", result.Number)
	}

	apitest.ReadJSON(t, server.Send(first), &result)
	if !result.Complete {
		t.Fatal("second import: Complete = false, want true")
	}

	if result.New != 10 {
		t.Fatalf("second import: New = %v, want 10", result.New)
	}

	if len(result.Receipts) != 1 {
		t.Fatalf("second import: len(Receipts) = %d, want 1", len(result.Receipts))
	}

	if result.Receipts[0].Count != 11 {
		t.Fatalf("second import: the batch has %d events, want the last 10 and the crl event", result.Receipts[0].Count)
	}

	before := w.RegistryState()
	apitest.ReadJSON(t, server.Send(first), &result)
	if !result.Complete {
		t.Error("repeated import: Complete = false, want true")
	}

	if result.New+result.Changed+result.Lifted != 0 {
		t.Errorf("repeated import: %d new, %d changed and %d lifted, want none", result.New, result.Changed, result.Lifted)
	}

	if len(result.Receipts) != 0 {
		t.Errorf("repeated import: len(Receipts) = %d, want 0", len(result.Receipts))
	}

	if got := w.RegistryState(); got != before {
		t.Errorf("repeated import: registry state = %v, want %v", got, before)
	}

	second := crlRequest(t, w, w.OperatedIssuerToken, numberedCRL(6, now-50, entries[:len(entries)-5]...))
	apitest.ReadJSON(t, server.Send(second), &result)
	if !result.Complete {
		t.Error("without five holds: Complete = false, want true")
	}

	if result.New+result.Changed != 0 {
		t.Errorf("without five holds: %d new and %d changed, want none", result.New, result.Changed)
	}

	if result.Lifted != 5 {
		t.Errorf("without five holds: Lifted = %v, want 5", result.Lifted)
	}

	// The other authority has the same CA and shares the import.
	before = w.RegistryState()
	second.Token = w.SigningIssuerToken
	apitest.ReadJSON(t, server.Send(second), &result)
	if !result.Complete {
		t.Error("repeated by another authority: Complete = false, want true")
	}

	if len(result.Receipts) != 0 {
		t.Errorf("repeated by another authority: len(Receipts) = %d, want 0", len(result.Receipts))
	}

	if got := w.RegistryState(); got != before {
		t.Errorf("repeated by another authority: registry state = %v, want %v", got, before)
	}

	foreign := crlRequest(t, w, w.OperatedIssuerToken, numberedCRL(7, now))
	foreign.Body = string(newForeignCRL(t, now))
	truncated := crlRequest(t, w, w.OperatedIssuerToken, numberedCRL(7, now))
	truncated.Body = truncated.Body[:len(truncated.Body)-3]
	bad := crlRequest(t, w, w.OperatedIssuerToken, numberedCRL(7, now))
	corrupted := []byte(bad.Body)
	corrupted[len(corrupted)-1] ^= 1
	bad.Body = string(corrupted)
	const deltaIndicator, issuingPoint = 27, 28 // the last arcs of their OIDs

	crlWithExtension := func(last int, value []byte) certs.CRLTemplate {
		c := numberedCRL(7, now)
		c.ExtraExtensions = []pkix.Extension{{Id: []int{2, 5, 29, last}, Critical: true, Value: value}}
		return c
	}

	expired := numberedCRL(7, now-10)
	expired.NextUpdate = now - 1
	huge := crlRequest(t, w, w.OperatedIssuerToken, numberedCRL(7, now))
	huge.Body = "\x30\x84\x17\xd7\x84\x00" + huge.Body[4:]
	eventRequest := func(authority, kind string) apitest.Request {
		in := api.Events{
			Authority: authority,
			Events:    []api.Event{{Kind: kind, Subject: &trust.Subject{1}, Status: "valid", Expires: now + 1000}},
		}
		return apitest.Request{
			Method:      http.MethodPost,
			Path:        apitest.BatchesPath,
			ContentType: route.JSONMediaType,
			Token:       w.OperatedIssuerToken,
			Body:        string(apitest.Must[[]byte](t)(json.Marshal(in))),
		}
	}

	for _, c := range []struct {
		name   string
		in     apitest.Request
		status int
		code   string
	}{
		{"a lower number", crlRequest(t, w, w.OperatedIssuerToken, numberedCRL(5, now)), 409, "rollback"},
		{"an earlier time", crlRequest(t, w, w.OperatedIssuerToken, numberedCRL(8, now-60)), 409, "rollback"},
		{
			"another one with the number",
			crlRequest(t, w, w.OperatedIssuerToken, numberedCRL(6, now-50)),
			409,
			"equivocation",
		},
		{"a foreign CA's", foreign, 403, "unknown-authority"},
		{"cut off", truncated, 400, "malformed"},
		{"ten million entries announced", huge, 400, "malformed"},
		{"bad signature", bad, 403, "bad-signature"},
		{
			"a delta with a negative base",
			crlRequest(t, w, w.OperatedIssuerToken, crlWithExtension(deltaIndicator, []byte{2, 1, 0xff})),
			400,
			"malformed",
		},
		{
			"indirect",
			crlRequest(t, w, w.OperatedIssuerToken, crlWithExtension(issuingPoint, []byte{0x30, 3, 0x84, 1, 0xff})),
			400,
			"malformed",
		},
		{"expired", crlRequest(t, w, w.OperatedIssuerToken, expired), 422, "expired"},
		{
			"from the future",
			crlRequest(t, w, w.OperatedIssuerToken, numberedCRL(7, now.Add(time.Hour))),
			422,
			"from-future",
		},
		{
			"a lower number from another authority",
			crlRequest(t, w, w.SigningIssuerToken, numberedCRL(5, now)),
			409,
			"rollback",
		},
		{"a crl event without a CRL", eventRequest(w.OperatedIssuer.Code, "crl"), 400, "malformed"},
		{"an event in the name of the CRLs", eventRequest(statuslog.CRLAuthority, "certificate"), 403, "forbidden"},
		{"no token", crlRequest(t, w, "", numberedCRL(7, now)), 401, "unauthorized"},
		{
			"as text",
			apitest.Request{
				Method:      http.MethodPost,
				Path:        apitest.CRLsPath,
				ContentType: route.JSONMediaType,
				Token:       w.SigningIssuerToken,
				Body:        "{}",
			},
			415,
			"unsupported-media-type",
		},
		{
			"too large",
			apitest.Request{
				Method:      http.MethodPost,
				Path:        apitest.CRLsPath,
				ContentType: api.CRLMediaType,
				Token:       w.SigningIssuerToken,
				Body:        string(make([]byte, certs.MaxCRLSize+1)),
			},
			413,
			"too-large",
		},
	} {
		before := w.RegistryState()
		t.Run(c.name, func(t *testing.T) { apitest.AssertProblem(t, server.Send(c.in).Result(), c.status, c.code) })
		if after := w.RegistryState(); after != before {
			t.Errorf("%s: the registry holds %+v, want what it held: %+v", c.name, after, before)
		}
	}

	server.IssuingHandler.CRLImportMutex().Lock() // as if another import were running
	apitest.AssertProblem(t, server.Send(second).Result(), http.StatusServiceUnavailable, "busy")
	server.IssuingHandler.CRLImportMutex().Unlock()
	if held, _ := server.IssuingHandler.CRLBodyQuota().Usage(); held != 0 {
		t.Errorf("%d bytes are held after the answers, want none", held)
	}

	if server.Log.Len() > 0 {
		t.Errorf("bad input was logged: %s", server.Log)
	}
}

// newForeignCRL returns a CRL of an unlisted CA.
func newForeignCRL(t *testing.T, now trust.Time) []byte {
	t.Helper()
	key := apitest.Must[*sm2sig.PrivateKey](t)(sm2sig.Generate(nil))
	ca := certs.Template{CommonName: "foreign CA", IsCA: true, PathLen: -1, NotBefore: now - 1000, NotAfter: now + 1000}
	der := apitest.Must[[]byte](t)(certs.CreateSelfSigned(rand.Reader, ca, key))
	return apitest.Must[[]byte](t)(certs.MakeCRL(
		certs.CRLTemplate{ThisUpdate: now, NextUpdate: now + 500},
		apitest.Must[*certs.Certificate](t)(certs.Parse(der)),
		key,
	))
}

// A busyLog accepts a number of writes and is then busy.
type busyLog struct {
	issuing.StatusLog
	remainingWrites int
}

func (l *busyLog) AppendEventsOnce(
	ctx context.Context,
	authority, key string,
	events []statuslog.Event,
) (consensus.Receipt, error) {
	l.remainingWrites--
	if l.remainingWrites < 0 {
		return consensus.Receipt{}, consensus.ErrBusy
	}

	return l.StatusLog.AppendEventsOnce(ctx, authority, key, events)
}
