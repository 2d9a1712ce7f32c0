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

// signedIn runs test with a fresh session, in fake time. file is the token file.
func signedIn(t *testing.T, test func(t *testing.T, m *Manager, s Session, file string)) {
	synctest.Test(t, func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "access.yaml")
		token, addErr := access.AddOperatorToken(file, "duty")
		tokens, openErr := access.OpenTokens(file)
		m := New(Config{Tokens: tokens, Clock: time.Now})
		s, err := m.StartWithToken(token)
		if err := errors.Join(addErr, openErr, err); err != nil {
			t.Fatal(err)
		}

		test(t, m, s, file)
	})
}

func wantOpen(t *testing.T, when string, m *Manager, s Session, want error) {
	t.Helper()
	if _, err := m.Principal(s.Ticket); !errors.Is(err, want) {
		t.Errorf("Principal(ticket) %s = %v, want %v", when, err, want)
	}
}

func TestIdleTimeout(t *testing.T) {
	signedIn(t, func(t *testing.T, m *Manager, s Session, _ string) {
		time.Sleep(15*time.Minute - time.Second)
		wantOpen(t, "after 14:59", m, s, nil)
		time.Sleep(time.Second)
		wantOpen(t, "after 15:00", m, s, ErrSessionEnded)
		if _, err := m.Renew(s); !errors.Is(err, ErrSessionEnded) {
			t.Errorf("Renew(expired) = %v, want ErrEnded", err)
		}
	})
}

func TestMaxLifetime(t *testing.T) {
	signedIn(t, func(t *testing.T, m *Manager, s Session, _ string) {
		for range 47 {
			time.Sleep(10 * time.Minute)
			s, _ = m.Renew(s)
		}

		wantOpen(t, "after 7 h 50 min", m, s, nil)
		if _, err := m.StartWithToken(s.Ticket); !errors.Is(err, access.ErrUnknownToken) {
			t.Errorf("StartWithToken(ticket) = %v, want ErrUnknownToken", err)
		}

		time.Sleep(10 * time.Minute)
		wantOpen(t, "after 8 h", m, s, ErrSessionEnded)
	})
}

func TestRemovedToken(t *testing.T) {
	signedIn(t, func(t *testing.T, m *Manager, s Session, _ string) {
		m.cfg.Tokens.Set(access.SettingsInfo{}, nil)
		wantOpen(t, "without its token", m, s, ErrSessionEnded)
	})
}

func TestOtherNodes(t *testing.T) {
	signedIn(t, func(t *testing.T, m *Manager, s Session, _ string) {
		foreign := m.cfg
		behind := m.cfg
		foreign.TicketKey[0]++
		behind.Clock = func() time.Time { return time.Now().Add(-time.Hour) }
		wantOpen(t, "in the same cluster", New(m.cfg), s, nil)
		wantOpen(t, "in another cluster", New(foreign), s, ErrSessionEnded)
		wantOpen(t, "from the future", New(behind), s, ErrSessionEnded)
	})
}

func TestEnd(t *testing.T) {
	signedIn(t, func(t *testing.T, m *Manager, s Session, _ string) {
		time.Sleep(time.Minute)
		copied, _ := m.Renew(s)
		wantOpen(t, "of a renewed copy", m, copied, nil)
		if err := m.SignOut(t.Context(), s); err != nil {
			t.Fatal(err)
		}

		wantOpen(t, "of a renewed copy after signing out", m, copied, ErrSessionEnded)
	})
}

func TestSignOutSurvivesARestart(t *testing.T) {
	signedIn(t, func(t *testing.T, m *Manager, s Session, _ string) {
		dir := filepath.Join(t.TempDir(), "data")
		m.cfg.SignOutFile = filepath.Join(dir, "sign-outs.json")
		if m.SignOut(t.Context(), s) == nil {
			t.Error("SignOut() without a directory = nil, want an error")
		}

		wantOpen(t, "although the write failed", m, s, ErrSessionEnded)
		restarted := New(m.cfg)
		if err := errors.Join(os.Mkdir(dir, 0o700), m.RecordSignOuts(nil), restarted.LoadSignOuts()); err != nil {
			t.Fatal(err)
		}

		wantOpen(t, "after a restart", restarted, s, ErrSessionEnded)
		if err := os.Truncate(m.cfg.SignOutFile, 5); err != nil || New(m.cfg).LoadSignOuts() == nil {
			t.Errorf("LoadSignOuts() of a truncated file = nil, want an error; truncating: %v", err)
		}
	})
}

func TestGrants(t *testing.T) {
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
			wantOpen(t, "without its grant", New(Config{Clock: time.Now}), s, ErrSessionEnded)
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
			t.Errorf("Open(%q) = %t; the original is %q", changed, got, encrypted)
		}
	})
}
