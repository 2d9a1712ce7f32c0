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

// spellings has licences with two rows that the database does not find equal.
func spellings(o *office) {
	twin := func(n int, word string) {
		o.sql("INSERT INTO $T VALUES (%d, ' %s', '%s', CURRENT_TIMESTAMP(6))", 500+n, o.id(n), word)
	}

	twin(0, "吊销")
	twin(1, "暂扣")
	o.set("暂扣", "n IN (1, 2, 4)")
	o.sql("UPDATE $T SET changed = %s", unknownTime)
	o.cfg.PollInterval = time.Hour // no comparison follows the first
	c, done := o.open()
	must(c.RunPass(o.Context()))
	twin(2, "正常")
	twin(3, "暂扣")
	must(c.RunPass(o.Context()))
	o.sql("UPDATE $T SET changed = %s WHERE n = 503", unknownTime) // as if a minute had passed
	o.set("正常", "n IN (0, 1, 3, 4)")
	must(c.RunPass(o.Context()))
	o.want("other suspended suspended suspended valid")
	done()

	o.sql("DELETE FROM $T WHERE n IN (500, 501)")
	o.once(2, false)
	o.want("valid valid suspended suspended valid")
	o.wantReport("twice")
}

func unnamed(o *office) {
	for n, id := range []string{
		o.id(0) + "\u200b",
		strings.Replace(o.id(1), ".", " .", 1),
		strings.ReplaceAll(o.id(2), "1", "１"),
		"沪字第3号",
	} {
		o.sql("UPDATE $T SET id = '%s', zt = '吊销' WHERE n = %d", id, n)
	}

	o.sql("INSERT INTO $T VALUES (-1, NULL, '正常', NULL), (-2, NULL, '吊销', NULL)")
	hold := o.once(3, true).Hold
	o.want("revoked revoked revoked -")
	o.once(0, true)
	if hold.Unnamed != 2 || !o.profile().Overdue || !strings.Contains(o.log.String(), "do not identify a licence") {
		o.Fatalf("the hold is %+v, want two rows, a warning and no issuer heartbeat", hold)
	}

	must(0, connector.ConfirmHold(o.cfg.StateDir, hold.Code))
	o.once(0, false)
	if o.profile().Overdue {
		o.Error("no issuer heartbeat after the confirmation")
	}

	o.set("吊销", "n = -1") // it looks like a confirmed row
	o.once(0, true)
	o.sql("DELETE FROM $T WHERE n < 0")
	o.once(0, false)
}

// timeOfHeartbeat checks that a heartbeat does not pass a revocation which only a comparison can find.
func timeOfHeartbeat(o *office) {
	db := must(source.NewDatabase(o.database))
	defer db.Close()

	compared := time.Now().Add(-10 * time.Minute)
	o.cfg.PollInterval = time.Hour
	o.cfg.CompareInterval = time.Hour
	o.cfg.Source = comparedAt{db, compared}
	c, done := o.open()
	defer done()

	must(c.RunPass(o.Context()))
	o.sql("UPDATE $T SET zt = '吊销' WHERE n = 0")
	must(c.RunPass(o.Context()))
	if got := o.profile().AsOf; got != trust.TimeOf(compared) {
		o.Errorf("the heartbeat has the time %s, want that of the comparison, %s", got, compared)
	}
}

// A comparedAt dates each whole read back.
type comparedAt struct {
	connector.Source
	at time.Time
}

func (c comparedAt) Read(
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

// restoredInPlace undoes changes that left no new time, or were held.
func restoredInPlace(o *office) {
	o.once(0, false)
	o.sql("UPDATE $T SET zt = '暂扣' WHERE n = 0")
	o.once(1, false)
	o.set("吊销", "n >= 60")
	o.once(40, true)
	o.sql("UPDATE $T SET zt = '正常', changed = %s", unknownTime)
	must(0, connector.ConfirmHold(o.cfg.StateDir, o.once(0, true).Hold.Code))
	o.once(40, false)
	o.wantReport("older")
	dropped := string(must(os.ReadFile(filepath.Join(o.cfg.StateDir, connector.DroppedStatusesFile))))
	if strings.Count(dropped, ",revoked,") != 40 ||
		!strings.Contains(o.log.String(), "have disappeared from the table") {
		o.Errorf("want a warning and 40 dropped revocations, got:\n%s", dropped)
	}

	o.loseState()
	o.once(0, false)
	o.want("suspended")
}

// ownCA names a CA for a server on loopback. PostgreSQL then gets a certificate, which MariaDB
// cannot while it runs.
func ownCA(o *office) {
	web := httptest.NewTLSServer(nil) // its certificate is for 127.0.0.1
	web.Close()
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: web.Certificate().Raw})
	key := pem.EncodeToMemory(&pem.Block{
		Type:  "PRIVATE KEY",
		Bytes: must(x509.MarshalPKCS8PrivateKey(web.TLS.Certificates[0].PrivateKey)),
	})
	file := filepath.Join(o.TempDir(), "ca.pem")
	must(0, os.WriteFile(file, certificate, 0o600))
	o.database.Address += "?sslrootcert=" + file
	if _, err := o.try(); err == nil || !strings.Contains(strings.ToLower(err.Error()), "tls") {
		o.Fatalf("RunPass() with a server without TLS = %v, want an error about TLS", err)
	}

	if o.mySQL() {
		return
	}

	for name, text := range map[string][]byte{"server.crt": certificate, "server.key": key} {
		o.sql("COPY (SELECT regexp_split_to_table('%s', '\n')) TO PROGRAM 'umask 077; cat >%s'", text, name)
	}

	o.sql("ALTER SYSTEM SET ssl = on")
	o.sql("SELECT pg_reload_conf()")
	ctx, cancel := context.WithTimeout(o.Context(), time.Minute)
	defer cancel()

	must(0, nodetest.WaitUntil(ctx, "a pass over TLS", func() (bool, error) {
		_, err := o.try()
		return err == nil, nil
	}))

	o.database.Address = o.db.Address + "?sslmode=verify-full"
	if _, err := o.try(); err == nil || !strings.Contains(err.Error(), "certificate") {
		o.Errorf("RunPass() without the CA = %v, want an error about the certificate", err)
	}
}
