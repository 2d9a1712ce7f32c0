package dbtls

import (
	"net/url"
	"testing"
)

func TestSetMode(t *testing.T) {
	for address, want := range map[string]string{
		"postgres://db.example/records":                    "verify-full",
		"postgres://db.example/records?sslmode=":           "verify-full",
		"postgres://db.example/records?sslmode=prefer":     "require",
		"postgres://db.example/records?sslmode=allow":      "require",
		"postgres://db.example/records?sslmode=disable":    "disable",
		"postgres://127.0.0.1:5432/records":                "disable",
		"postgres://[::1]:5432/records":                    "disable",
		"postgres://localhost/records?sslmode=prefer":      "prefer",
		"postgres://localhost/records?sslrootcert=ca.pem":  "verify-full",
		"postgres://localhost/records?host=db.example":     "verify-full",
		"postgres://localhost,db.example/records":          "verify-full",
		"postgres:///records?host=/run/postgresql":         "disable",
		"postgres:///records?host=/run/postgresql,db.exam": "verify-full",
		"postgres:///records":                              "verify-full", // PGHOST may name any server
	} {
		u, err := url.Parse(address)
		if err != nil {
			t.Fatal(err)
		}

		SetMode(u)
		if got := u.Query().Get("sslmode"); got != want {
			t.Errorf("SetMode(%s): sslmode = %q, want %q", address, got, want)
		}
	}
}
