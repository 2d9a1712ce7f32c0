package access

import (
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"testing"
)

// A mirror's entry needs a unique and valid name, a full region code and a valid address. Only a
// mirror may be given subject keys.
func TestMirrorEntries(t *testing.T) {
	path := filepath.Join(t.TempDir(), "access.yaml")
	addMirror := func(who Principal) (string, error) {
		who.Role = RoleMirror
		who.Machine = true
		return AddPrincipal(path, who)
	}

	token, err := addMirror(Principal{Name: "suzhou", Region: "320500", Address: "https://suzhou.example"})
	if err != nil {
		t.Fatal(err)
	}

	for _, bad := range []Principal{
		{Name: "suzhou", Region: "320500"},
		{Name: "Wu Xi", Region: "320200"},
		{Name: "wuxi", Region: "3202"},
		{Name: "wuxi", Region: "320200", Address: "wuxi.example"},
		{Name: "wuxi", Region: "320200", Address: "https://a:b@wuxi.example"},
	} {
		if _, err := addMirror(bad); err == nil {
			t.Errorf("AddPrincipal(%+v) = nil, want an error", bad)
		}
	}

	if _, err := AddPrincipal(path, Principal{Name: "li", Role: RoleOperator, SubjectKeys: true}); err == nil {
		t.Error("an operator got the choice of subject keys")
	}

	tokens, err := OpenTokens(path)
	if err != nil {
		t.Fatal(err)
	}

	p, err := tokens.Principal(token)
	if err != nil {
		t.Fatal(err)
	}

	if !p.IsMirror() {
		t.Error("IsMirror() = false, want true")
	}

	if !p.Machine {
		t.Error("Machine = false, want true")
	}

	if p.SubjectKeys {
		t.Error("SubjectKeys = true, want false")
	}

	if got := p.RequesterCode(); got != "" {
		t.Errorf("RequesterCode() = %q, want \"\"", got)
	}

	if p.Address != "https://suzhou.example" {
		t.Errorf("Address = %q, want \"https://suzhou.example\"", p.Address)
	}

	if len(tokens.Mirrors()) != 1 {
		t.Errorf("len(tokens.Mirrors()) = %v, want 1", len(tokens.Mirrors()))
	}
}

func TestAddressFilterChecksBothMirrorAndClient(t *testing.T) {
	const noRateLimit, noBurst = 0, 0
	filter, _ := NewAddressFilter([]string{"10.0.0.0/8"}, noRateLimit, noBurst)
	for _, c := range []struct {
		from, client string
		want         int
	}{
		{"10.0.0.1:1", "10.0.0.2", statusAdmitted},
		{"10.0.0.1:1", "192.0.2.1", http.StatusForbidden},
		{"10.0.0.1:1", "", http.StatusForbidden},
		{"192.0.2.1:1", "10.0.0.2", http.StatusForbidden},
	} {
		r := httptest.NewRequest(http.MethodGet, "/", nil)
		r.RemoteAddr = c.from
		r.Header.Set(RelayHeader, c.client)
		if got := filter.Admit(r); got != c.want {
			t.Errorf("Admit(from %s for %q) = %d, want %d", c.from, c.client, got, c.want)
		}
	}
}
