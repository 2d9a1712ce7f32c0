package session_test

import (
	"crypto/rand"
	"errors"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/access/session"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A session that was started with a certificate ends when the certificate expires or is removed.
func TestCertificateExpires(t *testing.T) {
	for _, want := range []error{access.ErrCertificateExpired, access.ErrUnknownCertificate} {
		synctest.Test(t, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "access.yaml")
			now := trust.TimeOf(time.Now())
			template := certs.Template{CommonName: "li", NotBefore: now, NotAfter: now.Add(time.Minute)}
			der := trusttest.Must(certs.CreateSelfSigned(rand.Reader, template, trusttest.Must(sm2sig.Generate(nil))))
			c := trusttest.Must(certs.Parse(der))
			err := errors.Join(
				access.CreateTokenFile(path),
				access.EnrolCertificate(path, access.Principal{Name: "li", Role: access.RoleOperator}, c),
			)
			if err != nil {
				t.Fatal(err)
			}

			tokens := trusttest.Must(access.OpenTokens(path))
			m := session.New(session.Config{Tokens: tokens, Clock: time.Now})
			s := trusttest.Must(m.StartWithToken(trusttest.Must(m.IssueRequestTicket(c.Digest()))))

			// Neither the public certificate nor a session's ticket can start a session.
			for _, secret := range []string{string(c.Raw), s.Ticket} {
				if _, err := m.StartWithToken(secret); err == nil {
					t.Errorf("%.10q starts a session", secret)
				}
			}

			if want == access.ErrUnknownCertificate {
				tokens.Set(access.SettingsInfo{}, nil) // removes all principals
			} else {
				time.Sleep(time.Minute)
			}

			time.Sleep(2 * time.Second)
			_, sessionErr := m.VerifyTicket(s.Ticket)
			_, err = m.IssueRequestTicket(c.Digest())
			if err != want {
				t.Errorf("IssueRequestTicket() = %v, want %v", err, want)
			}

			if sessionErr == nil {
				t.Error("VerifyTicket() = nil, want an error because the session has ended")
			}
		})
	}
}
