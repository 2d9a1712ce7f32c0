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

func numberedCRL(number int64, made trust.Time, entries ...certs.RevokedEntry) certs.CRLTemplate {
	return certs.CRLTemplate{
		Number:     big.NewInt(number),
		ThisUpdate: made,
		NextUpdate: made.Add(24 * time.Hour),
		Entries:    entries,
	}
}

func crlRequest(t *testing.T, w *apitest.World, token string, template certs.CRLTemplate) apitest.Request {
	t.Helper()
	return apitest.Request{
		Method:      http.MethodPost,
		Path:        apitest.CRLsPath,
		ContentType: api.CRLMediaType,
		Token:       token,
		Body:        string(w.CA.SignCRL(template)),
	}
}

// serialNumber returns a serial number that no test certificate has.
func serialNumber(n int) []byte { return binary.BigEndian.AppendUint32([]byte{2, 5, 1}, uint32(n)) }

// lastChangeAudit keeps the entry of the last change.
type lastChangeAudit struct {
	countingAudit
	last auditlog.Entry
}

func (result *lastChangeAudit) BeginChange(auditlog.Entry) error { return nil }

func (result *lastChangeAudit) Commit(e auditlog.Entry) error {
	result.last = e
	return nil
}

// The test does not use the shared province, because a CA's CRL number can never be lowered again.
func TestOldOrForgedCRLIsRefused(t *testing.T) {
	p := apitest.Must[*sample.Province](t)(sample.Open(t.Context(), sample.Config{
		Dir:         filepath.Join(t.TempDir(), "data"),
		IssuerCount: 2,
	}))
	defer p.Close()

	w := *apitest.SharedWorld(t)
	w.Province = p
	audit := new(lastChangeAudit)
	server := w.NewServerWith(t, func(c *apitest.Config) { c.AuditLog = audit })
	now := trust.TimeOf(time.Now())
	importRequest := func(number int64, made trust.Time) apitest.Request {
		entry := certs.RevokedEntry{SerialDER: serialNumber(0), RevokedAt: now - 1000, Reason: certs.KeyCompromise}
		return crlRequest(t, &w, w.OperatedIssuerToken, numberedCRL(number, made, entry))
	}

	var result api.CRLImport
	apitest.ReadJSON(t, server.Send(importRequest(6, now-50)), &result)
	if !result.Complete {
		t.Fatal("first import: Complete = false, want true")
	}

	if result.New != 1 {
		t.Fatalf("first import: New = %v, want 1", result.New)
	}

	batch := result.Receipts[0]
	about := []string{"document:" + result.Content.String(), fmt.Sprintf("batch:%d %s", batch.Position, batch.Digest)}
	if !slices.Equal(audit.last.About, about) {
		t.Errorf("the audit entry is about %q, want %q", audit.last.About, about)
	}

	apitest.AssertProblem(t, server.Send(importRequest(5, now)).Result(), http.StatusConflict, "rollback")
	apitest.AssertProblem(t, server.Send(importRequest(7, now-60)).Result(), http.StatusConflict, "rollback")
	forged := importRequest(7, now)
	der := []byte(forged.Body)
	der[len(der)-1] ^= 1
	forged.Body = string(der)
	apitest.AssertProblem(t, server.Send(forged).Result(), http.StatusForbidden, "bad-signature")
}
