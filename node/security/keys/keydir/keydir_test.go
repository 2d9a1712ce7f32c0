package keydir_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/trusttest"
)

func TestCreateMakesPrivateDirectoriesAndRefusesNonEmptyOnes(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "a", "b")
	if err := keydir.Create(dir, "keys", "x/y"); err != nil {
		t.Fatal(err)
	}

	for _, sub := range []string{"", "keys", "x", "x/y"} {
		info, err := os.Stat(filepath.Join(dir, sub))
		if err != nil || info.Mode().Perm() != 0o700 {
			t.Errorf("Create made %q with mode %v, %v, want 0700", sub, info.Mode(), err)
		}
	}

	if err := keydir.Create(dir); !errors.Is(err, keydir.ErrNotEmpty) {
		t.Errorf("Create(a directory with files) = %v, want ErrNotEmpty", err)
	}

	if err := keydir.Create(t.TempDir(), "keys"); err != nil {
		t.Errorf("Create(an empty directory) = %v, want nil", err)
	}
}

func TestWriteReplacesWhole(t *testing.T) {
	path := filepath.Join(t.TempDir(), "f")
	for _, text := range []string{"one", "the second, longer", ""} {
		if err := keydir.WriteFile(path, []byte(text)); err != nil {
			t.Fatal(err)
		}

		got, err := keydir.ReadFile(path)
		if err != nil || string(got) != text {
			t.Errorf("ReadFile(after WriteFile(%q)) = %q, %v", text, got, err)
		}
	}

	info, err := os.Stat(path)
	if err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("WriteFile made mode %v, %v, want 0600", info.Mode(), err)
	}

	left, err := os.ReadDir(filepath.Dir(path))
	if err != nil || len(left) != 1 {
		t.Errorf("WriteFile left %d files, %v, want one", len(left), err)
	}

	if err := keydir.WriteFile(filepath.Join(path, "below-a-file"), nil); err == nil {
		t.Error("WriteFile below a file = nil, want an error")
	}

	if err := keydir.RemoveFile(path); err != nil || keydir.Exists(path) {
		t.Errorf("RemoveFile() = %v, and the file is there: %v", err, keydir.Exists(path))
	}

	if err := keydir.RemoveFile(path); err != nil {
		t.Errorf("RemoveFile of nothing = %v, want nil", err)
	}

	if _, err := keydir.ReadFile(path); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("ReadFile of nothing = %v, want ErrNotExist", err)
	}
}

func TestReadHasALimit(t *testing.T) {
	path := filepath.Join(t.TempDir(), "f")
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		t.Fatal(err)
	}

	if err := os.Truncate(path, keydir.MaxFileBytes+1); err != nil {
		t.Fatal(err)
	}

	if _, err := keydir.ReadFile(path); err == nil || !strings.Contains(err.Error(), "exceeds") {
		t.Errorf("ReadFile(too large) = %v, want an error", err)
	}
}

type sample struct {
	Name   string            `json:"name"`
	Number int               `json:"number"`
	Key    *sm2sig.PublicKey `json:"key"`
}

func TestJSONIsStrict(t *testing.T) {
	key, err := sm2sig.Generate(nil)
	if err != nil {
		t.Fatal(err)
	}

	path := filepath.Join(t.TempDir(), "f.json")
	want := sample{"上海", 3, key.Public()}
	if err := keydir.WriteJSON(path, want); err != nil {
		t.Fatal(err)
	}

	var got sample
	if err := keydir.ReadJSON(path, &got); err != nil {
		t.Fatal(err)
	}

	if got.Name != want.Name {
		t.Errorf("Name = %q, want %q", got.Name, want.Name)
	}

	if !got.Key.Equal(want.Key) {
		t.Errorf("Key = %v, want %v", got.Key, want.Key)
	}

	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}

	if err := os.WriteFile(path, []byte(strings.Replace(string(text), `"number"`, `"numbers"`, 1)), 0o600); err != nil {
		t.Fatal(err)
	}

	if err := keydir.ReadJSON(path, &got); err == nil || !strings.Contains(err.Error(), path) {
		t.Errorf("ReadJSON(unknown field) = %v, want an error that names the file", err)
	}
}

// Without the lock, the writers would overwrite each other's counts.
func TestLockSerializesWriters(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "n.json")
	type count struct {
		N int `json:"n"`
	}
	if err := keydir.WriteJSON(path, count{}); err != nil {
		t.Fatal(err)
	}

	var writers sync.WaitGroup
	for range 4 {
		writers.Go(func() {
			for range 10 {
				unlock, err := keydir.Lock(dir)
				if err != nil {
					t.Error(err)
					return
				}

				var c count
				err = keydir.ReadJSON(path, &c)
				c.N++
				if err = errors.Join(err, keydir.WriteJSON(path, c)); err != nil {
					t.Error(err)
				}

				unlock()
			}
		})
	}

	writers.Wait()
	var c count
	if err := keydir.ReadJSON(path, &c); err != nil || c.N != 40 {
		t.Errorf("counted %d, %v, want 40", c.N, err)
	}
}

const requestType = "application/vnd.hutong.test+json"

type request struct {
	Version int `json:"formatVersion"`
}

// ReadRequest accepts a request only if it has the expected type and is signed by each of the
// required keys, which must be distinct. An empty code means success, and "error" a failure that is
// not a refusal.
func TestRequestNeedsEveryKey(t *testing.T) {
	a, errA := sm2sig.Generate(nil)
	b, errB := sm2sig.Generate(nil)
	if err := errors.Join(errA, errB); err != nil {
		t.Fatal(err)
	}

	readRequest := func(raw []byte, keys ...*sm2sig.PublicKey) trust.RefusalCode {
		_, err := keydir.ReadRequest(raw, requestType, new(request), func() []*sm2sig.PublicKey { return keys })
		if r, ok := trust.AsRefusal(err); ok {
			return r.Code
		}

		if err != nil {
			return "error"
		}

		return ""
	}

	signedByBoth, err := keydir.SignRequest(requestType, request{keydir.RequestVersion}, a, b)
	if err != nil {
		t.Fatal(err)
	}

	signedByOne, err := keydir.SignRequest(requestType, request{keydir.RequestVersion}, a)
	if err != nil {
		t.Fatal(err)
	}

	ofOtherType, err := keydir.SignRequest(requestType+"2", request{keydir.RequestVersion}, a, b)
	if err != nil {
		t.Fatal(err)
	}

	for _, test := range []struct {
		name string
		raw  []byte
		keys []*sm2sig.PublicKey
		want trust.RefusalCode
	}{
		{"both keys", signedByBoth, []*sm2sig.PublicKey{a.Public(), b.Public()}, ""},
		{"one of two", signedByOne, []*sm2sig.PublicKey{a.Public(), b.Public()}, trust.BadSignature},
		{"one key in two roles", signedByBoth, []*sm2sig.PublicKey{a.Public(), a.Public()}, trust.Contradiction},
		{"no key", signedByBoth, nil, "error"},
		{"another type", ofOtherType, []*sm2sig.PublicKey{a.Public(), b.Public()}, trust.Malformed},
		{"no JSON", []byte("x"), nil, trust.Malformed},
		{"too large", make([]byte, keydir.MaxRequestBytes+1), nil, trust.TooLarge},
	} {
		if got := readRequest(test.raw, test.keys...); got != test.want {
			t.Errorf("ReadRequest(%s) = %q, want %q", test.name, got, test.want)
		}
	}
}

func TestSignRequestHasALimit(t *testing.T) {
	large := struct {
		Text string `json:"text"`
	}{strings.Repeat("x", keydir.MaxRequestBytes)}

	_, err := keydir.SignRequest(requestType, large, trusttest.NewKey())
	if refusal, ok := trust.AsRefusal(err); !ok || refusal.Code != trust.TooLarge {
		t.Errorf("SignRequest(too large) = %v, want %s", err, trust.TooLarge)
	}
}

func TestWithRemedy(t *testing.T) {
	const create = "hutong province init"

	newerFormatErr := strictjson.UnmarshalVersioned("request", []byte(`{"formatVersion":9}`), 1, new(request))
	for _, test := range []struct {
		name          string
		err           error
		createCommand string
		wantAdvice    string // empty if nothing is added
	}{
		{"the command runs in the wrong directory", fs.ErrNotExist, create, create},
		{"one file is missing", fs.ErrNotExist, "", "restore that file"},
		{"a file is corrupt", trust.Refuse(trust.Malformed, "truncated"), create, "restore that file"},
		{"the directory belongs to a different user", fs.ErrPermission, create, ""},
		{"a newer release wrote the file", newerFormatErr, create, ""},
	} {
		err := keydir.WithRemedy(test.err, test.createCommand)
		advice := strings.TrimPrefix(err.Error(), test.err.Error())
		if !strings.Contains(advice, test.wantAdvice) || (advice == "") != (test.wantAdvice == "") {
			t.Errorf("%s: WithRemedy() adds %q, want %q", test.name, advice, test.wantAdvice)
		}

		if _, isRefusal := trust.AsRefusal(err); isRefusal {
			t.Errorf("%s: WithRemedy() = %v, want an error that is not a refusal", test.name, err)
		}
	}
}

func TestNewKeyNeverReplacesAnOldOne(t *testing.T) {
	dir := writeFiles(t, files{"head-1.pem": []byte("first"), "head-2.pem": []byte("second")})
	if got := keydir.UnusedName(dir, "head-%d.pem", 1); got != "head-3.pem" {
		t.Errorf("UnusedName() = %q, want head-3.pem", got)
	}

	path := filepath.Join(dir, "head-1.pem")
	if _, err := keydir.CreateKeyFile(path, keyclient.RoleHead, passphraseProtector); err == nil {
		t.Error("CreateKeyFile(an existing file) = nil, want an error")
	}

	if got := string(trusttest.Must(os.ReadFile(path))); got != "first" {
		t.Errorf("the existing file contains %q, want %q", got, "first")
	}
}

func TestRemoveFileReportsAFailure(t *testing.T) {
	dir := writeFiles(t, files{"keys/head-1.pem": nil})
	if err := keydir.RemoveFile(filepath.Join(dir, "keys")); err == nil {
		t.Error("RemoveFile(a directory with files) = nil, want an error")
	}
}
