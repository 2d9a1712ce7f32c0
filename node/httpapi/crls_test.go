package httpapi

import (
	"context"
	"crypto/rand"
	"crypto/x509/pkix"
	"encoding/binary"
	"encoding/json"
	"math/big"
	"net/http"
	"testing"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

const crls = "/v1/crls"

func crl(number int64, made trust.Time, entries ...certs.RevokedEntry) certs.CRLTemplate {
	return certs.CRLTemplate{Number: big.NewInt(number), ThisUpdate: made, NextUpdate: made.Add(24 * time.Hour), Entries: entries}
}

func (w *world) crlRequest(t *testing.T, path, token string, template certs.CRLTemplate) request {
	t.Helper()
	return request{method: http.MethodPost, path: path, kind: api.CRLType, token: token, body: string(w.CA.CRL(template))}
}

// serialOf returns a serial number that no test certificate has.
func serialOf(n int) []byte { return binary.BigEndian.AppendUint32([]byte{2, 5, 1}, uint32(n)) }

// TestImportCRL checks that a CRL is appended in batches, that a repeat has no effect, that a later CRL lifts a hold by omitting it,
// and that CRL numbers never decrease.
func TestImportCRL(t *testing.T) {
	w := open(t)
	f := w.front(t)
	now := trust.TimeOf(time.Now())
	var entries []certs.RevokedEntry
	for i := range 4 * statuslog.MaxEvents {
		entries = append(entries, certs.RevokedEntry{SerialDER: serialOf(i), Revoked: now - 1000, Reason: certs.KeyCompromise})
	}
	for i := range statuslog.MaxEvents + 10 { // more events than fit in one batch
		entries = append(entries, certs.RevokedEntry{SerialDER: serialOf(1<<20 + i), Revoked: now - 1000, Reason: certs.CertificateHold})
	}
	first := w.crlRequest(t, crls, w.operatedToken, crl(5, now-100, entries...))
	var a api.CRLImport
	busy := w.frontWith(t, func(c *Config) { c.StatusLog = &busyLog{c.StatusLog, 1} })
	if read(t, busy.send(first), &a); a.Complete || a.New != statuslog.MaxEvents || len(a.Receipts) != 1 {
		t.Fatalf("busy after one batch: complete %v, %d new, %d receipts, want that batch", a.Complete, a.New, len(a.Receipts))
	}
	if got := busy.send(first).Code; got != http.StatusServiceUnavailable {
		t.Fatalf("busy without progress: status %d, want 503", got)
	}
	read(t, f.send(first), &a)
	if a.Complete || a.New != maxCRLEvents || len(a.Receipts) != 4 || a.Entries != len(entries) || a.Number != "5" {
		t.Fatalf("first answer: complete %v, %d new, %d receipts, %d entries", a.Complete, a.New, len(a.Receipts), a.Entries)
	}
	read(t, f.send(first), &a)
	if !a.Complete || a.New != 10 || len(a.Receipts) != 1 || a.Receipts[0].Count != 11 {
		t.Fatalf("second answer: %+v, want the last 10 and the crl event", a)
	}
	before := w.held()
	read(t, f.send(first), &a)
	if !a.Complete || a.New+a.Changed+a.Lifted != 0 || len(a.Receipts) != 0 || w.held() != before {
		t.Errorf("the same again: %+v, want nothing", a)
	}
	second := w.crlRequest(t, crls, w.operatedToken, crl(6, now-50, entries[:len(entries)-5]...))
	read(t, f.send(second), &a)
	if !a.Complete || a.New+a.Changed != 0 || a.Lifted != 5 {
		t.Errorf("without five holds: %+v, want 5 lifted", a)
	}

	// The other authority has the same CA and shares the import.
	before = w.held()
	second.token = w.ownToken
	if read(t, f.send(second), &a); !a.Complete || len(a.Receipts) != 0 || w.held() != before {
		t.Errorf("the same from another authority: %+v, want nothing", a)
	}

	foreign := w.crlRequest(t, crls, w.operatedToken, crl(7, now))
	foreign.body = string(foreignCRL(t, now))
	cut := w.crlRequest(t, crls, w.operatedToken, crl(7, now))
	cut.body = cut.body[:len(cut.body)-3]
	bad := w.crlRequest(t, crls, w.operatedToken, crl(7, now))
	spoilt := []byte(bad.body)
	spoilt[len(spoilt)-1] ^= 1
	bad.body = string(spoilt)
	extra := func(last int, value []byte) certs.CRLTemplate {
		c := crl(7, now)
		c.Extra = []pkix.Extension{{Id: []int{2, 5, 29, last}, Critical: true, Value: value}}
		return c
	}
	expired := crl(7, now-10)
	expired.NextUpdate = now - 1
	huge := w.crlRequest(t, crls, w.operatedToken, crl(7, now))
	huge.body = "\x30\x84\x17\xd7\x84\x00" + huge.body[4:]
	stated := func(authority, kind string) request {
		in := api.Events{Authority: authority, Events: []api.Event{{Kind: kind, Subject: &trust.Subject{1}, Status: "valid", Expires: now + 1000}}}
		return request{method: http.MethodPost, path: batches, kind: asJSON, token: w.operatedToken, body: string(must[[]byte](t)(json.Marshal(in)))}
	}
	for _, c := range []struct {
		name   string
		in     request
		status int
		code   string
	}{
		{"a lower number", w.crlRequest(t, crls, w.operatedToken, crl(5, now)), 409, "rollback"},
		{"an earlier time", w.crlRequest(t, crls, w.operatedToken, crl(8, now-60)), 409, "rollback"},
		{"another one with the number", w.crlRequest(t, crls, w.operatedToken, crl(6, now-50)), 409, "equivocation"},
		{"a foreign CA's", foreign, 403, "unknown-authority"},
		{"cut off", cut, 400, "malformed"},
		{"ten million entries announced", huge, 400, "malformed"},
		{"bad signature", bad, 403, "bad-signature"},
		{"delta", w.crlRequest(t, crls, w.operatedToken, extra(27, []byte{2, 1, 1})), 400, "malformed"},
		{"indirect", w.crlRequest(t, crls, w.operatedToken, extra(28, []byte{0x30, 3, 0x84, 1, 0xff})), 400, "malformed"},
		{"expired", w.crlRequest(t, crls, w.operatedToken, expired), 422, "expired"},
		{"from the future", w.crlRequest(t, crls, w.operatedToken, crl(7, now.Add(time.Hour))), 422, "from-future"},
		{"a lower number from another authority", w.crlRequest(t, crls, w.ownToken, crl(5, now)), 409, "rollback"},
		{"a crl event without a CRL", stated(w.operated.Code, "crl"), 400, "malformed"},
		{"an event in the name of the CRLs", stated(statuslog.CRLAuthority, "certificate"), 403, "forbidden"},
		{"no token", w.crlRequest(t, crls, "", crl(7, now)), 401, "unauthorized"},
		{"as text", request{method: http.MethodPost, path: crls, kind: asJSON, token: w.ownToken, body: "{}"}, 415, "unsupported-media-type"},
		{"too large", request{method: http.MethodPost, path: crls, kind: api.CRLType, token: w.ownToken, body: string(make([]byte, certs.MaxCRLSize+1))}, 413, "too-large"},
	} {
		before := w.held()
		t.Run(c.name, func(t *testing.T) { wantProblem(t, f.send(c.in).Result(), c.status, c.code) })
		if after := w.held(); after != before {
			t.Errorf("%s: the registry holds %+v, want what it held: %+v", c.name, after, before)
		}
	}
	f.handlers.events.importing.Lock()
	wantProblem(t, f.send(second).Result(), http.StatusServiceUnavailable, "busy")
	f.handlers.events.importing.Unlock()
	if held := f.handlers.events.crlBodies.used; held != 0 {
		t.Errorf("%d bytes are held after the answers, want none", held)
	}
	if f.log.Len() > 0 {
		t.Errorf("bad input was logged: %s", f.log)
	}
}

// foreignCRL returns a CRL of an unlisted CA.
func foreignCRL(t *testing.T, now trust.Time) []byte {
	t.Helper()
	key := must[*sm2sig.PrivateKey](t)(sm2sig.Generate(nil))
	ca := certs.Template{CommonName: "foreign CA", CA: true, PathLen: -1, NotBefore: now - 1000, NotAfter: now + 1000}
	der := must[[]byte](t)(certs.SelfSigned(rand.Reader, ca, key))
	return must[[]byte](t)(certs.MakeCRL(certs.CRLTemplate{ThisUpdate: now, NextUpdate: now + 500}, must[*certs.Certificate](t)(certs.Parse(der)), key))
}

// A busyLog accepts a number of writes and is then busy.
type busyLog struct {
	StatusLog
	room int
}

func (l *busyLog) AppendOnce(ctx context.Context, authority, key string, events []statuslog.Event) (consensus.Receipt, error) {
	if l.room--; l.room < 0 {
		return consensus.Receipt{}, consensus.ErrBusy
	}
	return l.StatusLog.AppendOnce(ctx, authority, key, events)
}
