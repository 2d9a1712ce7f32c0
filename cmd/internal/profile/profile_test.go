package profile

import (
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/trusttest"
)

func writeFile(t *testing.T, path, text string, mode os.FileMode) string {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), mode); err != nil {
		t.Fatal(err)
	}

	if err := os.Chmod(path, mode); err != nil {
		t.Fatal(err)
	}

	return path
}

func TestRoundTrip(t *testing.T) {
	dir := t.TempDir()
	want := &Profile{
		Name:     "公安",
		Province: "310000",
		Nodes:    []string{"https://a:1", "mirror:https://b:1"},
		Token:    "secret",
		Login:    "me.pem",
		CA:       "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n",
		Region:   "310100",
		Discover: []string{"sh.example"},
	}
	path := writeFile(t, filepath.Join(dir, FileName), "old", 0o666)
	if err := Write(path, want); err != nil {
		t.Fatal(err)
	}

	if mode := trusttest.Must(os.Stat(path)).Mode().Perm(); mode != 0o600 && runtime.GOOS != "windows" {
		t.Errorf("mode %v, want 0600", mode)
	}

	writeFile(t, path, "\ufeff"+strings.ReplaceAll(string(trusttest.Must(os.ReadFile(path))), "\n", "\r\n"), 0o666)
	want.Login = filepath.Join(dir, "me.pem")
	if got, err := Read(path); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("Read() = %+v, %v, want %+v", got, err, want)
	}
}

func TestReadRejects(t *testing.T) {
	for _, text := range []string{
		``,
		`secret`,
		`{"name":"a","nodes":[]}`,
		`{"nodes":["http://a"]}`,
		`{"name":"a\u001b[2J","nodes":["http://a"]}`,
		`{"name":"a","nodes":["a:1"]}`,
		`{"name":"a","nodes":["http://a,http://b"]}`,
		`{"name":"a","nodes":["http://a","https://b"]}`,
		`{"name":"a","nodes":["http://a"],"secret":1}`,
		`{"name":"a","nodes":["http://a"],"token":"secret","token":"secret"}`,
		`{"name":"a","nodes":["http://a"],"token":"secret\nHeader: x"}`,
		`{"name":"a","nodes":["http://a"],"ca":"x"}`,
		`{"name":"a","nodes":["http://a"],"region":"31"}`,
		`{"name":"a","nodes":["http://a"]} x`,
	} {
		_, err := Read(writeFile(t, filepath.Join(t.TempDir(), FileName), text, 0o600))
		if err == nil || strings.Contains(err.Error(), "secret") {
			t.Errorf("Read(%s) = %v, want an error without the token", text, err)
		}
	}
}

func TestHasAddresses(t *testing.T) {
	p := &Profile{Nodes: []string{"https://a:1/", "mirror:https://m:1"}}
	for addresses, want := range map[string]bool{
		"https://a:1":               true,
		"https://m:1, https://a:1/": true,
		"":                          false,
		"http://a:1":                false,
		"https://a:10":              false,
		"https://a:1,https://b:1":   false,
		"https://a:1@b":             false,
		"https://a:1/other":         false,
	} {
		if got := p.HasAddresses(addresses); got != want {
			t.Errorf("HasAddresses(%q) = %v, want %v", addresses, got, want)
		}
	}
}

func TestFindRefusesWhatOthersCouldWrite(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("modes do not say who may write")
	}

	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	trusttest.Must(SaveDefault(&Profile{Name: "remembered", Nodes: []string{"http://r"}}))
	dir := t.TempDir()
	if p, _, err := Find(dir); err != nil || p.Name != "remembered" {
		t.Fatalf("Find() = %+v, %v, want the remembered profile", p, err)
	}

	path := filepath.Join(dir, FileName)
	for mode, usable := range map[os.FileMode]bool{0o600: true, 0o644: true, 0o664: false, 0o606: false} {
		writeFile(t, path, `{"name":"here","nodes":["http://h"]}`, mode)
		p, _, err := Find(dir)
		if (err == nil) != usable || (p != nil) != usable {
			t.Fatalf("mode %v: Find() = %+v, %v, want usable = %v", mode, p, err, usable)
		}

		if usable && p.Name != "here" {
			t.Errorf("mode %v: Name = %q, want here", mode, p.Name)
		}
	}

	if os.Chmod(path, 0o644) == nil && os.Chown(path, 54321, 54321) == nil { // only root can
		if p, _, err := Find(dir); err == nil {
			t.Errorf("Find() = %+v for a file of another user, want an error", p)
		}
	}
}
