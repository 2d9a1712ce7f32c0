//go:build integration

package security

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/security/auditlog"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

func TestAuditFilter(t *testing.T) {
	key := trusttest.Must(statuslog.ReadSubjectKey([]byte(strings.Repeat("k", 32))))
	protector := keyfile.WithPassphrase("a long passphrase")
	path := filepath.Join(t.TempDir(), "key")
	if err := keyfile.SaveSubjectKey(path, key, protector); err != nil {
		t.Fatal(err)
	}

	f := auditFilter{
		principal:       "a",
		identifier:      "1.2",
		aboutItems:      []string{"holder:9x"},
		subjectKeyFiles: []string{path},
		handle:          strings.Repeat("0", 32),
	}
	if err := f.resolveAboutItems(protector); err != nil {
		t.Fatal(err)
	}

	subject := func(s [32]byte) string { return fmt.Sprintf("subject:%x", s) }
	for item, want := range map[string]bool{
		"holder:9X":                 true,
		"identifier:1.2":            true,
		subject(key.Subject("1.2")): true,
		subject(statuslog.HandleSubject(make([]byte, 16))): true,
		"identifier:1.23":           false,
		subject(key.Subject("1.3")): false,
	} {
		about := []string{item}
		if f.matches(&auditlog.Entry{Who: "a", About: about}) != want {
			t.Errorf("matches(%s): got %t, want %t", item, !want, want)
		}

		if f.matches(&auditlog.Entry{Who: "b", About: about}) {
			t.Errorf("matches(%s): an entry of a different principal matches", item)
		}
	}
}
