package access

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// statusAdmitted is what AddressFilter.Admit returns in place of an HTTP error status.
const statusAdmitted = 0

// A token identifies its principal, and is stored only as a digest in a file that others cannot
// read.
func TestTokens(t *testing.T) {
	path := filepath.Join(t.TempDir(), "access.yaml")
	token, err := AddToken(path, "push", "11310000000013127D")
	if err != nil {
		t.Fatal(err)
	}

	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}

	if strings.Contains(string(text), token) {
		t.Fatal("the file holds the token itself")
	}

	tokens, err := OpenTokens(path)
	if err != nil {
		t.Fatal(err)
	}

	p, err := tokens.Principal(token)
	if err != nil {
		t.Fatal(err)
	}

	if p.Authority != "11310000000013127D" {
		t.Errorf("Authority = %q, want \"11310000000013127D\"", p.Authority)
	}

	if p.Name != "push" {
		t.Errorf("Name = %q, want \"push\"", p.Name)
	}

	if _, err := tokens.Principal(token + "x"); !errors.Is(err, ErrUnknownToken) {
		t.Errorf("Principal(other) = %v, want ErrUnknownToken", err)
	}

	if _, err := tokens.Principal(""); !errors.Is(err, ErrUnknownToken) {
		t.Errorf("Principal(\"\") = %v, want ErrUnknownToken", err)
	}

	if _, err := AddToken(path, "push", "11310000000013127D"); err == nil {
		t.Error("AddToken with a name in use = nil, want an error")
	}

	if err := os.Chmod(path, 0o644); err != nil {
		t.Fatal(err)
	}

	if _, err := OpenTokens(path); err == nil {
		t.Error("OpenTokens of a file that others can read = nil, want an error")
	}
}

func TestTokenFileWithBOMAndCRLFIsAccepted(t *testing.T) {
	path := filepath.Join(t.TempDir(), "access.yaml")
	token := must(AddToken(path, "first", "A"))
	err := os.WriteFile(path, []byte("\ufeff"+strings.ReplaceAll(string(must(os.ReadFile(path))), "\n", "\r\n")), 0o600)
	if err != nil {
		t.Fatal(err)
	}

	must(AddToken(path, "second", "B"))
	if p, err := must(OpenTokens(path)).Principal(token); err != nil || p.Authority != "A" {
		t.Errorf("Principal() = %+v, %v, want authority A", p, err)
	}
}

func TestTokensThatCannotBeRead(t *testing.T) {
	path := filepath.Join(t.TempDir(), "access.yaml")
	must(AddToken(path, "first", "A"))
	must(AddToken(path, "second", "B"))
	good := must(os.ReadFile(path))
	for name, corruptFile := range map[string]func() error{
		"cut off between two tokens": func() error {
			return os.WriteFile(path, good[:bytes.Index(good, []byte("- name: second"))], 0o600)
		},
		"cut off in a token": func() error { return os.WriteFile(path, good[:len(good)-30], 0o600) },
		"empty":              func() error { return os.WriteFile(path, nil, 0o600) },
		"a typo": func() error {
			return os.WriteFile(path, bytes.Replace(good, []byte("name:"), []byte("nam:"), 1), 0o600)
		},
		"too long":           func() error { return os.WriteFile(path, make([]byte, maxTokenFileBytes+1), 0o600) },
		"readable by others": func() error { return os.Chmod(path, 0o644) },
		"gone":               func() error { return os.Remove(path) },
	} {
		t.Run(name, func(t *testing.T) {
			if err := corruptFile(); err != nil {
				t.Fatal(err)
			}

			if _, err := ListPrincipals(path); err == nil {
				t.Error("ListPrincipals() of the file = nil, want an error")
			}

			_ = os.Remove(path)
			if err := os.WriteFile(path, good, 0o600); err != nil {
				t.Fatal(err)
			}
		})
	}
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}

	return v
}

func TestNoTokenIsAcceptedWithoutSettings(t *testing.T) {
	if _, err := NewTokens(nil).Principal("ht_x"); !errors.Is(err, ErrUnknownToken) {
		t.Errorf("Principal without settings = %v, want ErrUnknownToken", err)
	}
}

// Admit refuses an address that is not allowed or that exceeds its rate. All ports of an address
// share one limit.
func TestAddressFilter(t *testing.T) {
	const perSecond, burst = 2, 3
	synctest.Test(t, func(t *testing.T) {
		filter, err := NewAddressFilter([]string{"127.0.0.0/8", "::1/128"}, perSecond, burst)
		if err != nil {
			t.Fatal(err)
		}

		admitFrom := func(addr string) int {
			r := httptest.NewRequest(http.MethodGet, "/", nil)
			r.RemoteAddr = addr
			return filter.Admit(r)
		}

		for _, c := range []struct {
			addr string
			want int
		}{
			{"10.0.0.1:1", http.StatusForbidden},
			{"not an address", http.StatusForbidden},
			{"[::1]:1", statusAdmitted},
			{"[::ffff:127.0.0.9]:1", statusAdmitted},
			{"127.0.0.1:1", statusAdmitted},
			{"127.0.0.1:2", statusAdmitted},
			{"127.0.0.1:3", statusAdmitted},
			{"127.0.0.1:4", http.StatusTooManyRequests},
			{"127.0.0.2:4", statusAdmitted},
		} {
			if got := admitFrom(c.addr); got != c.want {
				t.Errorf("Admit(%s) = %d, want %d", c.addr, got, c.want)
			}
		}

		time.Sleep(time.Second) // fake time: two more are let through
		for i, want := range []int{statusAdmitted, statusAdmitted, http.StatusTooManyRequests} {
			if got := admitFrom("127.0.0.1:5"); got != want {
				t.Errorf("Admit %d after a second = %d, want %d", i, got, want)
			}
		}
	})
}

// TestAddressFilterIPv6 checks that a network shares one rate limit, while the address filter uses
// the full address.
func TestAddressFilterIPv6(t *testing.T) {
	const perSecond, burst = 2, 3
	synctest.Test(t, func(t *testing.T) {
		filter, err := NewAddressFilter([]string{"2001:db8:1::/48", "2001:db8:2::5/128"}, perSecond, burst)
		if err != nil {
			t.Fatal(err)
		}

		admitFrom := func(addr string) int {
			r := httptest.NewRequest(http.MethodGet, "/", nil)
			r.RemoteAddr = "[" + addr + "]:1"
			return filter.Admit(r)
		}

		admitted := 0
		for i := range 1000 {
			if admitFrom(fmt.Sprintf("2001:db8:1:7::%x", i+1)) == statusAdmitted {
				admitted++
			}
		}

		if admitted != 3 {
			t.Errorf("requests admitted from one network = %v, want 3", admitted)
		}

		if len(filter.limitersByNetwork) != 1 {
			t.Errorf("number of rate limiters = %v, want 1", len(filter.limitersByNetwork))
		}

		for _, c := range []struct {
			addr string
			want int
		}{
			{"2001:db8:1:107::1", statusAdmitted},
			{"2001:db8:2::5", statusAdmitted},
			{"2001:db8:2::6", http.StatusForbidden},
		} {
			if got := admitFrom(c.addr); got != c.want {
				t.Errorf("Admit(%s) = %d, want %d", c.addr, got, c.want)
			}
		}
	})
}

func TestBearerToken(t *testing.T) {
	for header, want := range map[string]string{
		"Bearer x":  "x",
		"bearer  y": "y",
		"Basic x":   "",
		"":          "",
		"Bearer":    "",
	} {
		if got := BearerToken(header); got != want {
			t.Errorf("BearerToken(%q) = %q, want %q", header, got, want)
		}
	}
}
