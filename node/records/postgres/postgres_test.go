package postgres

import "testing"

func TestOnlyALocalOrDeclaredConnectionIsPlain(t *testing.T) {
	for address, wantPlain := range map[string]bool{
		"postgres://hutong@db.example/records":                 false,
		"postgres://hutong@db.example/records?sslmode=prefer":  false,
		"postgres://hutong@db.example/records?sslmode=disable": true,
		"postgres://hutong@127.0.0.1/records":                  true,
	} {
		store, err := New(address, nil)
		if err != nil {
			t.Fatal(err)
		}

		cfg := store.pool.Config().ConnConfig
		store.Close()
		mayBePlain := cfg.TLSConfig == nil
		for _, fallback := range cfg.Fallbacks {
			mayBePlain = mayBePlain || fallback.TLSConfig == nil
		}

		if mayBePlain != wantPlain {
			t.Errorf("New(%s) may connect in plain text: %t, want %t", address, mayBePlain, wantPlain)
		}
	}
}
