//go:build integration

package connector_test

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/node/tools/connector"
	"github.com/hutong-project/hutong/node/tools/connector/source"
	"github.com/hutong-project/hutong/trust"
)

// testDifferentSpellings has licences with two rows that the database does not find equal.
func testDifferentSpellings(o *office) {
	insertRespelledRow := func(n int, word string) {
		o.execSQL("INSERT INTO $T VALUES (%d, ' %s', '%s', CURRENT_TIMESTAMP(6))", 500+n, o.licenceID(n), word)
	}

	insertRespelledRow(0, "吊销")
	insertRespelledRow(1, "暂扣")
	o.updateStatus("暂扣", "n IN (1, 2, 4)")
	o.execSQL("UPDATE $T SET changed = %s", initialChangeTime)
	o.cfg.PollInterval = time.Hour // no comparison follows the first
	c, closeConnector := o.openConnector()
	must(c.RunPass(o.Context()))
	insertRespelledRow(2, "正常")
	insertRespelledRow(3, "暂扣")
	must(c.RunPass(o.Context()))
	o.execSQL("UPDATE $T SET changed = %s WHERE n = 503", initialChangeTime) // as if a minute had passed
	o.updateStatus("正常", "n IN (0, 1, 3, 4)")
	must(c.RunPass(o.Context()))
	o.assertStatuses("other suspended suspended suspended valid")
	closeConnector()

	o.execSQL("DELETE FROM $T WHERE n IN (500, 501)")
	o.assertPassSends(2)
	o.assertStatuses("valid valid suspended suspended valid")
	o.assertReportedProblems("twice")
}

func testUnnamedRows(o *office) {
	for n, id := range []string{
		o.licenceID(0) + "\u200b",
		strings.Replace(o.licenceID(1), ".", " .", 1),
		strings.ReplaceAll(o.licenceID(2), "1", "１"),
		"沪字第3号",
	} {
		o.execSQL("UPDATE $T SET id = '%s', zt = '吊销' WHERE n = %d", id, n)
	}

	o.execSQL("INSERT INTO $T VALUES (-1, NULL, '正常', NULL), (-2, NULL, '吊销', NULL)")
	o.assertPassSends(3)
	o.assertStatuses("revoked revoked revoked unlisted")
	o.assertReportedProblems("no-licence")
	if o.fetchProfile().Overdue {
		o.Error("rows that name no licence have stopped the issuer heartbeat")
	}
}

// testTimeOfHeartbeat checks that a heartbeat does not pass a revocation which only a comparison can find.
func testTimeOfHeartbeat(o *office) {
	db := must(source.NewDatabase(o.database))
	defer db.Close()

	compared := time.Now().Add(-10 * time.Minute)
	o.cfg.PollInterval = time.Hour
	o.cfg.CompareInterval = time.Hour
	o.cfg.Source = backdatedSource{db, compared}
	c, closeConnector := o.openConnector()
	defer closeConnector()

	must(c.RunPass(o.Context()))
	o.execSQL("UPDATE $T SET zt = '吊销' WHERE n = 0")
	must(c.RunPass(o.Context()))
	if got := o.fetchProfile().AsOf; got != trust.TimeOf(compared) {
		o.Errorf("the heartbeat has the time %s, want that of the comparison, %s", got, compared)
	}
}

// A backdatedSource dates each whole read back.
type backdatedSource struct {
	connector.Source
	at time.Time
}

func (c backdatedSource) Read(
	ctx context.Context,
	since time.Time,
	each func(*source.Row) error,
) (source.ReadResult, error) {
	result, err := c.Source.Read(ctx, since, each)
	if since.IsZero() {
		result.AsOf = c.at
	}

	return result, err
}

// testRestoreInPlace undoes changes that left no new time, or were held.
func testRestoreInPlace(o *office) {
	o.assertPassSends(0)
	o.execSQL("UPDATE $T SET zt = '暂扣' WHERE n = 0")
	o.assertPassSends(1)
	o.updateStatus("吊销", "n >= 60")
	o.assertPassHoldsAndSends(40)
	o.execSQL("UPDATE $T SET zt = '正常', changed = %s", initialChangeTime)
	must(0, connector.ConfirmHold(o.cfg.StateDir, o.assertPassHoldsAndSends(0).Hold.Code))
	o.assertPassSends(40)
	o.assertReportedProblems("older")
	dropped := string(must(os.ReadFile(filepath.Join(o.cfg.StateDir, connector.DroppedStatusesFile))))
	if got := strings.Count(dropped, ",revoked,"); got != 40 {
		o.Errorf("dropped revocations = %d, want 40 in:\n%s", got, dropped)
	}

	if !strings.Contains(o.log.String(), "have disappeared from the table") {
		o.Errorf("log = %q, want a warning about the dropped revocations", &o.log)
	}

	o.loseState()
	o.assertPassSends(0)
	o.assertStatuses("suspended")
}

// testPrivateCA names a CA for a server on loopback. PostgreSQL then gets a certificate, which MariaDB
// cannot while it runs.
func testPrivateCA(o *office) {
	web := httptest.NewTLSServer(nil) // its certificate is for 127.0.0.1
	web.Close()
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: web.Certificate().Raw})
	key := pem.EncodeToMemory(&pem.Block{
		Type:  "PRIVATE KEY",
		Bytes: must(x509.MarshalPKCS8PrivateKey(web.TLS.Certificates[0].PrivateKey)),
	})
	file := filepath.Join(o.TempDir(), "ca.pem")
	must(0, os.WriteFile(file, append([]byte("\ufeff"), certificate...), 0o600)) // as Notepad saves it
	o.database.Address += "?sslrootcert=" + file
	if _, err := o.runPass(); err == nil || !strings.Contains(strings.ToLower(err.Error()), "tls") {
		o.Fatalf("RunPass() with a server without TLS = %v, want an error about TLS", err)
	}

	if o.isMySQL() {
		return
	}

	for name, text := range map[string][]byte{"server.crt": certificate, "server.key": key} {
		o.execSQL("COPY (SELECT regexp_split_to_table('%s', '\n')) TO PROGRAM 'umask 077; cat >%s'", text, name)
	}

	o.execSQL("ALTER SYSTEM SET ssl = on")
	o.execSQL("SELECT pg_reload_conf()")
	ctx, cancel := context.WithTimeout(o.Context(), time.Minute)
	defer cancel()

	must(0, nodetest.WaitFor(ctx, "a pass over TLS", func() (bool, error) {
		_, err := o.runPass()
		return err == nil, nil
	}))

	o.database.Address = o.db.Address + "?sslmode=verify-full"
	if _, err := o.runPass(); err == nil || !strings.Contains(err.Error(), "certificate") {
		o.Errorf("RunPass() without the CA = %v, want an error about the certificate", err)
	}
}
