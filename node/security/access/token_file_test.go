package access

import (
	"os"
	"path/filepath"
	"testing"
)

func newTokenFileWith(t *testing.T, names ...string) *TokenFile {
	file := NewTokenFile(filepath.Join(t.TempDir(), "access.yaml"))
	for _, name := range names {
		addOperator(t, file, name)
	}

	return file
}

func addOperator(t *testing.T, file *TokenFile, name string) {
	t.Helper()
	err := file.Add([]Principal{{Name: name, Role: RoleOperator}}, func(Principal, string) error { return nil })
	if err != nil {
		t.Fatal(err)
	}
}

func TestTokenFileParsesEachContentOnce(t *testing.T) {
	file := newTokenFileWith(t, "first")
	parsedEntry := &file.principals[0]
	must(file.Principals())[0].Name = "changed by the caller"
	if got := must(file.Principals())[0].Name; got != "first" {
		t.Errorf("Principals()[0].Name = %q, want first", got)
	}

	if &file.principals[0] != parsedEntry {
		t.Error("Principals() parsed the unchanged file again")
	}
}

func TestTokenFileDoesNotRestoreARemovedToken(t *testing.T) {
	file := newTokenFileWith(t, "kept", "leaked")
	must(RemovePrincipals(file.path, "leaked"))
	addOperator(t, file, "new")
	if got := must(ListPrincipals(file.path)); len(got) != 2 || got[0].Name != "kept" || got[1].Name != "new" {
		t.Errorf("the file has %+v, want kept and new", got)
	}
}

func TestTokenFileRefusesAnEmptiedFile(t *testing.T) {
	usedFile := newTokenFileWith(t, "first")
	must(0, os.WriteFile(usedFile.path, nil, 0o600))
	for _, file := range []*TokenFile{usedFile, usedFile, NewTokenFile(usedFile.path)} {
		if got, err := file.Principals(); err == nil {
			t.Errorf("Principals() = %+v, want an error", got)
		}
	}
}
