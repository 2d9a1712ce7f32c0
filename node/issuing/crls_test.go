package issuing_test

import (
	"encoding/binary"
	"fmt"
	"math/big"
	"net/http"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/security/auditlog"
	"github.com/hutong-project/hutong/node/testbed/apitest"
	"github.com/hutong-project/hutong/node/testbed/sample"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
)

func crl(number int64, made trust.Time, entries ...certs.RevokedEntry) certs.CRLTemplate {
	return certs.CRLTemplate{
		Number:     big.NewInt(number),
		ThisUpdate: made,
		NextUpdate: made.Add(24 * time.Hour),
		Entries:    entries,
	}
}

func crlRequest(t *testing.T, w *apitest.World, path, token string, template certs.CRLTemplate) apitest.Request {
	t.Helper()
	return apitest.Request{
		Method:      http.MethodPost,
		Path:        path,
		ContentType: api.CRLMediaType,
		Token:       token,
		Body:        string(w.CA.SignCRL(template)),
	}
}

// serialOf returns a serial number that no test certificate has.
func serialOf(n int) []byte { return binary.BigEndian.AppendUint32([]byte{2, 5, 1}, uint32(n)) }

// changeAudit keeps the entry of the last change.
type changeAudit struct {
	countingAudit
	last auditlog.Entry
}

func (a *changeAudit) BeginChange(auditlog.Entry) error { return nil }

func (a *changeAudit) Commit(e auditlog.Entry) error {
	a.last = e
	return nil
}

// TestOldOrForgedCRLIsRefused has a province of its own, because the numbers of a CA's CRLs only rise.
func TestOldOrForgedCRLIsRefused(t *testing.T) {
	p := apitest.Must[*sample.Province](t)(sample.Open(t.Context(), sample.Config{
		Dir:         filepath.Join(t.TempDir(), "data"),
		IssuerCount: 2,
	}))
	defer p.Close()

	w := *apitest.Open(t)
	w.Province = p
	audit := new(changeAudit)
	f := w.NewServerWith(t, func(c *apitest.Config) { c.AuditLog = audit })
	now := trust.TimeOf(time.Now())
	request := func(number int64, made trust.Time) apitest.Request {
		entry := certs.RevokedEntry{SerialDER: serialOf(0), RevokedAt: now - 1000, Reason: certs.KeyCompromise}
		return crlRequest(t, &w, apitest.CRLsPath, w.OperatedIssuerToken, crl(number, made, entry))
	}

	var a api.CRLImport
	apitest.ReadJSON(t, f.Send(request(6, now-50)), &a)
	if !a.Complete || a.New != 1 {
		t.Fatalf("the first import = %+v, want one new entry", a)
	}

	batch := a.Receipts[0]
	about := []string{"document:" + a.Content.String(), fmt.Sprintf("batch:%d %s", batch.Position, batch.Digest)}
	if !slices.Equal(audit.last.About, about) {
		t.Errorf("the audit entry is about %q, want %q", audit.last.About, about)
	}

	apitest.WantProblem(t, f.Send(request(5, now)).Result(), http.StatusConflict, "rollback")
	apitest.WantProblem(t, f.Send(request(7, now-60)).Result(), http.StatusConflict, "rollback")
	forged := request(7, now)
	der := []byte(forged.Body)
	der[len(der)-1] ^= 1
	forged.Body = string(der)
	apitest.WantProblem(t, f.Send(forged).Result(), http.StatusForbidden, "bad-signature")
}
