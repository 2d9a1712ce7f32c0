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
	w := apitest.Open(t)
	f := w.NewServer(t)
	now := trust.TimeOf(time.Now())
	var entries []certs.RevokedEntry
	for i := range 4 * statuslog.MaxEvents {
		entries = append(entries, certs.RevokedEntry{
			SerialDER: serialOf(i),
			RevokedAt: now - 1000,
			Reason:    certs.KeyCompromise,
		})
	}

	for i := range statuslog.MaxEvents + 10 { // more events than fit in one batch
		entries = append(entries, certs.RevokedEntry{
			SerialDER: serialOf(1<<20 + i),
			RevokedAt: now - 1000,
			Reason:    certs.CertificateHold,
		})
	}

	first := crlRequest(t, w, apitest.CRLsPath, w.OperatedIssuerToken, crl(5, now-100, entries...))
	var a api.CRLImport
	busy := w.NewServerWith(
		t,
		func(c *apitest.Config) { c.IssuingConfig.StatusLog = &busyLog{c.IssuingConfig.StatusLog, 1} },
	)
	apitest.ReadJSON(t, busy.Send(first), &a)
	if a.Complete || a.New != statuslog.MaxEvents || len(a.Receipts) != 1 {
		t.Fatalf("busy after one batch: complete %v, %d new, %d receipts, want that batch",
			a.Complete, a.New, len(a.Receipts))
	}

	if got := busy.Send(first).Code; got != http.StatusServiceUnavailable {
		t.Fatalf("busy without progress: status %d, want 503", got)
	}

	apitest.ReadJSON(t, f.Send(first), &a)
	if a.Complete ||
		a.New != issuing.MaxCRLEvents ||
		len(a.Receipts) != 4 ||
		a.Entries != len(entries) ||
		a.Number != "5" {
		t.Fatalf("first answer: complete %v, %d new, %d receipts, %d entries",
			a.Complete, a.New, len(a.Receipts), a.Entries)
	}

	apitest.ReadJSON(t, f.Send(first), &a)
	if !a.Complete || a.New != 10 || len(a.Receipts) != 1 || a.Receipts[0].Count != 11 {
		t.Fatalf("second answer: %+v, want the last 10 and the crl event", a)
	}

	before := w.RegistryState()
	apitest.ReadJSON(t, f.Send(first), &a)
	if !a.Complete || a.New+a.Changed+a.Lifted != 0 || len(a.Receipts) != 0 || w.RegistryState() != before {
		t.Errorf("the same again: %+v, want nothing", a)
	}

	second := crlRequest(t, w, apitest.CRLsPath, w.OperatedIssuerToken, crl(6, now-50, entries[:len(entries)-5]...))
	apitest.ReadJSON(t, f.Send(second), &a)
	if !a.Complete || a.New+a.Changed != 0 || a.Lifted != 5 {
		t.Errorf("without five holds: %+v, want 5 lifted", a)
	}

	// The other authority has the same CA and shares the import.
	before = w.RegistryState()
	second.Token = w.SigningIssuerToken
	apitest.ReadJSON(t, f.Send(second), &a)
	if !a.Complete || len(a.Receipts) != 0 || w.RegistryState() != before {
		t.Errorf("the same from another authority: %+v, want nothing", a)
	}

	foreign := crlRequest(t, w, apitest.CRLsPath, w.OperatedIssuerToken, crl(7, now))
	foreign.Body = string(foreignCRL(t, now))
	cut := crlRequest(t, w, apitest.CRLsPath, w.OperatedIssuerToken, crl(7, now))
	cut.Body = cut.Body[:len(cut.Body)-3]
	bad := crlRequest(t, w, apitest.CRLsPath, w.OperatedIssuerToken, crl(7, now))
	spoilt := []byte(bad.Body)
	spoilt[len(spoilt)-1] ^= 1
	bad.Body = string(spoilt)
	extra := func(last int, value []byte) certs.CRLTemplate {
		c := crl(7, now)
		c.ExtraExtensions = []pkix.Extension{{Id: []int{2, 5, 29, last}, Critical: true, Value: value}}
		return c
	}

	expired := crl(7, now-10)
	expired.NextUpdate = now - 1
	huge := crlRequest(t, w, apitest.CRLsPath, w.OperatedIssuerToken, crl(7, now))
	huge.Body = "\x30\x84\x17\xd7\x84\x00" + huge.Body[4:]
	stated := func(authority, kind string) apitest.Request {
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
		{"a lower number", crlRequest(t, w, apitest.CRLsPath, w.OperatedIssuerToken, crl(5, now)), 409, "rollback"},
		{"an earlier time", crlRequest(t, w, apitest.CRLsPath, w.OperatedIssuerToken, crl(8, now-60)), 409, "rollback"},
		{
			"another one with the number",
			crlRequest(t, w, apitest.CRLsPath, w.OperatedIssuerToken, crl(6, now-50)),
			409,
			"equivocation",
		},
		{"a foreign CA's", foreign, 403, "unknown-authority"},
		{"cut off", cut, 400, "malformed"},
		{"ten million entries announced", huge, 400, "malformed"},
		{"bad signature", bad, 403, "bad-signature"},
		{
			"a delta with a negative base",
			crlRequest(t, w, apitest.CRLsPath, w.OperatedIssuerToken, extra(27, []byte{2, 1, 0xff})),
			400,
			"malformed",
		},
		{
			"indirect",
			crlRequest(t, w, apitest.CRLsPath, w.OperatedIssuerToken, extra(28, []byte{0x30, 3, 0x84, 1, 0xff})),
			400,
			"malformed",
		},
		{"expired", crlRequest(t, w, apitest.CRLsPath, w.OperatedIssuerToken, expired), 422, "expired"},
		{
			"from the future",
			crlRequest(t, w, apitest.CRLsPath, w.OperatedIssuerToken, crl(7, now.Add(time.Hour))),
			422,
			"from-future",
		},
		{
			"a lower number from another authority",
			crlRequest(t, w, apitest.CRLsPath, w.SigningIssuerToken, crl(5, now)),
			409,
			"rollback",
		},
		{"a crl event without a CRL", stated(w.OperatedIssuer.Code, "crl"), 400, "malformed"},
		{"an event in the name of the CRLs", stated(statuslog.CRLAuthority, "certificate"), 403, "forbidden"},
		{"no token", crlRequest(t, w, apitest.CRLsPath, "", crl(7, now)), 401, "unauthorized"},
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
		t.Run(c.name, func(t *testing.T) { apitest.WantProblem(t, f.Send(c.in).Result(), c.status, c.code) })
		if after := w.RegistryState(); after != before {
			t.Errorf("%s: the registry holds %+v, want what it held: %+v", c.name, after, before)
		}
	}

	f.IssuingHandler.Importing().Lock()
	apitest.WantProblem(t, f.Send(second).Result(), http.StatusServiceUnavailable, "busy")
	f.IssuingHandler.Importing().Unlock()
	if held, _ := f.IssuingHandler.CRLBodies().Usage(); held != 0 {
		t.Errorf("%d bytes are held after the answers, want none", held)
	}

	if f.Log.Len() > 0 {
		t.Errorf("bad input was logged: %s", f.Log)
	}
}

// foreignCRL returns a CRL of an unlisted CA.
func foreignCRL(t *testing.T, now trust.Time) []byte {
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
	room int
}

func (l *busyLog) AppendEventsOnce(
	ctx context.Context,
	authority, key string,
	events []statuslog.Event,
) (consensus.Receipt, error) {
	l.room--
	if l.room < 0 {
		return consensus.Receipt{}, consensus.ErrBusy
	}

	return l.StatusLog.AppendEventsOnce(ctx, authority, key, events)
}
