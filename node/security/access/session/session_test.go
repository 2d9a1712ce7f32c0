package session

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/node/security/access"
)

func startSessionWithOperatorToken(t *testing.T) (*Manager, Session) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "access.yaml")
	token, addErr := access.AddOperatorToken(file, "duty")
	tokens, openErr := access.OpenTokens(file)
	m := New(Config{Tokens: tokens, Clock: time.Now})
	s, err := m.StartWithToken(token)
	if err := errors.Join(addErr, openErr, err); err != nil {
		t.Fatal(err)
	}

	return m, s
}

func assertSessionValid(t *testing.T, when string, m *Manager, s Session) {
	t.Helper()
	if _, err := m.Principal(s.Ticket); err != nil {
		t.Errorf("Principal(ticket) %s = %v, want nil", when, err)
	}
}

func assertSessionEnded(t *testing.T, when string, m *Manager, s Session) {
	t.Helper()
	if _, err := m.Principal(s.Ticket); !errors.Is(err, ErrSessionEnded) {
		t.Errorf("Principal(ticket) %s = %v, want ErrSessionEnded", when, err)
	}
}

func TestIdleTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, s := startSessionWithOperatorToken(t)
		time.Sleep(15*time.Minute - time.Second) // the idle timeout is 15 minutes
		assertSessionValid(t, "after 14:59", m, s)
		time.Sleep(time.Second)
		assertSessionEnded(t, "after 15:00", m, s)
		if _, err := m.Renew(s); !errors.Is(err, ErrSessionEnded) {
			t.Errorf("Renew(expired) = %v, want ErrSessionEnded", err)
		}
	})
}

// A session ends after eight hours however often it is renewed, and its ticket cannot start a new
// one.
func TestMaxLifetime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, s := startSessionWithOperatorToken(t)
		for range 47 {
			time.Sleep(10 * time.Minute)
			s, _ = m.Renew(s)
		}

		assertSessionValid(t, "after 7 h 50 min", m, s)
		if _, err := m.StartWithToken(s.Ticket); !errors.Is(err, access.ErrUnknownToken) {
			t.Errorf("StartWithToken(ticket) = %v, want ErrUnknownToken", err)
		}

		time.Sleep(10 * time.Minute)
		assertSessionEnded(t, "after 8 h", m, s)
	})
}

func TestSessionEndsWhenItsTokenIsRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, s := startSessionWithOperatorToken(t)
		m.cfg.Tokens.Set(access.SettingsInfo{}, nil) // removes all tokens
		assertSessionEnded(t, "without its token", m, s)
	})
}

func TestTicketIsValidOnlyOnNodesWithTheSameKeyAndTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, s := startSessionWithOperatorToken(t)
		otherCluster := m.cfg
		slowClock := m.cfg
		otherCluster.TicketKey[0]++
		slowClock.Clock = func() time.Time { return time.Now().Add(-time.Hour) }
		assertSessionValid(t, "in the same cluster", New(m.cfg), s)
		assertSessionEnded(t, "in another cluster", New(otherCluster), s)
		assertSessionEnded(t, "from the future", New(slowClock), s)
	})
}

func TestSignOutAlsoEndsRenewedCopies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, s := startSessionWithOperatorToken(t)
		time.Sleep(time.Minute)
		copied, _ := m.Renew(s)
		assertSessionValid(t, "of a renewed copy", m, copied)
		if err := m.SignOut(t.Context(), s); err != nil {
			t.Fatal(err)
		}

		assertSessionEnded(t, "of a renewed copy after signing out", m, copied)
	})
}

func TestSignOutSurvivesARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, s := startSessionWithOperatorToken(t)
		dir := filepath.Join(t.TempDir(), "data")
		m.cfg.SignOutFile = filepath.Join(dir, "sign-outs.json")
		if m.SignOut(t.Context(), s) == nil {
			t.Error("SignOut() without a directory = nil, want an error")
		}

		assertSessionEnded(t, "although the write failed", m, s)

		// Once the directory exists, RecordSignOuts retries the failed write.
		restarted := New(m.cfg)
		if err := errors.Join(os.Mkdir(dir, 0o700), m.RecordSignOuts(nil), restarted.LoadSignOuts()); err != nil {
			t.Fatal(err)
		}

		assertSessionEnded(t, "after a restart", restarted, s)
		if err := os.Truncate(m.cfg.SignOutFile, 5); err != nil {
			t.Fatal(err)
		}

		if New(m.cfg).LoadSignOuts() == nil {
			t.Error("LoadSignOuts() of a truncated file = nil, want an error")
		}
	})
}

// The preferred role is used only if one of the user's groups grants it. A node without the role
// binding does not accept the session.
func TestGroupsDetermineTheRole(t *testing.T) {
	grants := []access.RoleBinding{
		{Group: "ops", Role: access.RoleOperator},
		{Group: "police", Role: access.RoleAuthority, Authority: "X"},
	}
	m := New(Config{RoleBindings: grants, Clock: time.Now})
	for _, c := range []struct {
		groups          []string
		preferred, want string
	}{
		{[]string{"police", "ops"}, "", "operator"},
		{[]string{"police", "ops"}, "authority", "authority"},
		{[]string{"police"}, "operator", "authority"},
		{[]string{"guests"}, "operator", ""},
	} {
		s, err := m.StartWithIdentity(Identity{Name: "u1", Groups: c.groups}, c.preferred)
		if s.Principal.Role != c.want || errors.Is(err, access.ErrNoRole) != (c.want == "") {
			t.Errorf("StartWithIdentity(%v, %q) = role %q, %v, want %q",
				c.groups, c.preferred, s.Principal.Role, err, c.want)
		}

		if err == nil {
			assertSessionEnded(t, "without its grant", New(Config{Clock: time.Now}), s)
		}
	}
}

// FuzzOpen checks that no change to an encrypted value is accepted.
func FuzzOpen(f *testing.F) {
	var key CookieKey
	encrypted, _ := key.Encrypt("value")
	for at := range uint8(len(encrypted)) {
		f.Add(at, uint8(1), "A")
	}

	f.Add(uint8(0), uint8(0), "")
	f.Add(uint8(9), uint8(0), "\n")
	f.Add(uint8(4), uint8(255), "")
	f.Fuzz(func(t *testing.T, at, cut uint8, insert string) {
		changed := encrypted[:min(int(at), len(encrypted))] + insert + encrypted[min(int(at)+int(cut), len(encrypted)):]
		if got := key.Decrypt(changed, new(string)); got != (changed == encrypted) {
			t.Errorf("Decrypt(%q) = %t; the original is %q", changed, got, encrypted)
		}
	})
}
