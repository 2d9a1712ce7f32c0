//go:build linux && integration

package main

import (
	"bytes"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/node/testbed/keyservertest"
	"github.com/hutong-project/hutong/node/tools/keyserver"
	"github.com/hutong-project/hutong/node/tools/keyserver/sdf"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

// The key server starts the test binary as hutong-sdf.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && strings.HasPrefix(os.Args[1], "-short-decrypt") {
		main()
		return
	}

	m.Run()
}

var (
	pin            = []byte("11111111")
	secret         = []byte("sixteen  bytes !")
	errUnavailable = sm2sig.ErrUnavailable
)

func must[T any](v T, err error) T { return trusttest.Must(v, err) }

func errOf[T any](_ T, err error) error { return err }

// A deviceServer is a key server on the device of testdata/double.c.
type deviceServer struct {
	*keyservertest.KeyServer
	t      *testing.T
	device string
}

// The values of sdf.Settings.ShortDecrypt.
const (
	standardDecrypt = false
	shortDecrypt    = true
)

func startDeviceServer(t *testing.T, isShortDecrypt bool) deviceServer {
	tier.RequireTool(t, "gcc")
	tier.RequireTool(t, "/usr/include/openssl/evp.h")
	device := t.TempDir()
	dir := t.TempDir()
	t.Setenv("SDF_DOUBLE", device)
	s := &sdf.Settings{
		Program:        must(os.Executable()),
		Library:        filepath.Join(device, "libdouble.so"),
		MasterIndex:    1,
		Sessions:       3,
		TimeoutSeconds: 5,
		ShortDecrypt:   isShortDecrypt,
	}
	gcc := exec.Command("gcc", "-shared", "-fPIC", "-o", s.Library, "testdata/double.c", "-lcrypto")
	if isShortDecrypt {
		gcc.Args = append(gcc.Args, "-DSHORT_DECRYPT")
	}

	if out, err := gcc.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}

	if err := keyserver.CreateWithDevice(dir, pin, s); err != nil {
		t.Fatal(err)
	}

	return deviceServer{
		keyservertest.Serve(t, keyserver.Config{Dir: dir, Passphrase: pin, DeviceIndexes: []uint32{1, 2, 3}}),
		t,
		device,
	}
}

func (r deviceServer) assertErrorIs(what string, got, want error) {
	r.t.Helper()
	if !errors.Is(got, want) {
		r.t.Errorf("%s = %v, want %v", what, got, want)
	}
}

func (r deviceServer) assertOK(what string, err error) {
	r.t.Helper()
	r.assertErrorIs(what, err, nil)
}

// withFault runs f with a fault of the double, and then waits until the device answers again.
func (r deviceServer) withFault(fault string, f func()) {
	r.assertOK(fault, os.WriteFile(filepath.Join(r.device, fault), nil, 0o600))
	f()
	os.Remove(filepath.Join(r.device, fault))
	os.Remove(filepath.Join(r.device, "out"))
	for deadline := time.Now().Add(time.Minute); r.Client.Ping() != nil; {
		if time.Now().After(deadline) {
			r.t.Fatalf("the device stays absent after %s", fault)
		}
	}
}

func TestSecretInTheDevice(t *testing.T) {
	r := startDeviceServer(t, standardDecrypt)
	key, file := r.GenerateKey(keyclient.RoleClusterSecret)
	elsewhere := must(r.StartClone(t, keyclient.NodeRoles).Client.OpenKey(file))
	a := must(key.DeriveKey("hutong/v1/a"))
	if a != must(elsewhere.DeriveKey("hutong/v1/a")) {
		t.Error("a clone of the key server derives a different key")
	}

	if a == must(key.DeriveKey("hutong/v1/b")) {
		t.Error("two purposes have the same derived key")
	}
}

// After a restart, a key server with a fake SDF device still signs, decrypts and unwraps. It
// refuses two different heads with the same number, and a changed ciphertext.
func TestKeysInTheDevice(t *testing.T) {
	const epoch, payload, rivalPayload = 1, 0, 1
	for _, isShortDecrypt := range []bool{standardDecrypt, shortDecrypt} {
		r := startDeviceServer(t, isShortDecrypt)
		head, _ := r.GenerateKey(keyclient.RoleHead)
		encryption, _ := r.GenerateKey(keyclient.RoleEncryption)
		wrapped := must(r.Client.Wrap(keyclient.RoleSecret, "", secret))
		imported := must(r.Client.OpenKey(must(r.Client.Import(keyclient.RoleHead, "", trusttest.NewKey()))))
		r.Restart()
		r.assertErrorIs("a key at the master index or a used one",
			errOf(r.Client.Generate(keyclient.RoleEncryption, "")), keyclient.ErrRefused)
		r.assertOK("a head", keyservertest.SignHead(head, "310000", epoch, 1, payload))
		r.assertErrorIs("a rival", keyservertest.SignHead(head, "310000", epoch, 1, rivalPayload), keyclient.ErrRefused)
		r.assertOK("an imported key", keyservertest.SignHead(imported, "310000", epoch, 2, payload))

		ciphertext := must(encryption.Public().Encrypt(secret, sm2sig.C1C3C2))
		node := r.StartClone(t, keyclient.NodeRoles).Client
		if !bytes.Equal(must(encryption.Decrypt(ciphertext, sm2sig.C1C3C2)), secret) {
			t.Error("Decrypt() returned a different secret")
		}

		if !bytes.Equal(must(node.Unwrap(wrapped)), secret) {
			t.Error("Unwrap() returned a different secret")
		}

		for _, at := range []int{100, 10} { // C2, then C1
			ciphertext[at] ^= 1
			r.assertErrorIs("a changed ciphertext",
				errOf(encryption.Decrypt(ciphertext, sm2sig.C1C3C2)), sm2sig.ErrDecryption)
		}

		if got := must(r.Client.Report()).Device; got != "Hutong double 1" {
			t.Errorf("Device = %q", got)
		}
	}
}

// While the device is pulled out, crashes, garbles its results, has other keys or hangs, the key
// server reports that it is unavailable, and does not use up a head number. It tries a wrong PIN
// only once.
func TestFaultsOfTheDevice(t *testing.T) {
	const epoch, payload, otherPayload = 1, 0, 1
	r := startDeviceServer(t, standardDecrypt)
	head, file := r.GenerateKey(keyclient.RoleHead)
	encryption, _ := r.GenerateKey(keyclient.RoleEncryption)
	ciphertext := must(encryption.Public().Encrypt(secret, sm2sig.C1C3C2))
	wrapped := must(r.Client.Wrap(keyclient.RoleSecret, "", secret))
	var number uint64
	for fault, reason := range map[string]string{
		"pull":   "SDF_",
		"crash":  "EOF",
		"garble": "not match",
		"other":  "not match",
		"hang":   "timeout",
	} {
		number++
		r.withFault(fault, func() {
			err := keyservertest.SignHead(head, "310000", epoch, number, payload)
			if !errors.Is(err, errUnavailable) || !strings.Contains(err.Error(), reason) {
				t.Errorf("%s = %v, want unavailable with %q", fault, err, reason)
			}
		})

		r.assertOK("the same number after "+fault, keyservertest.SignHead(head, "310000", epoch, number, otherPayload))
	}

	for _, fault := range []string{"pull", "other"} {
		r.withFault(fault, func() {
			r.assertErrorIs("Decrypt", errOf(encryption.Decrypt(ciphertext, sm2sig.C1C3C2)), errUnavailable)
			r.assertErrorIs("Unwrap", errOf(r.Client.Unwrap(wrapped)), errUnavailable)
			r.assertErrorIs("Check", r.Client.CheckKey(file), errUnavailable)
		})

		r.assertOK("Decrypt after "+fault, errOf(encryption.Decrypt(ciphertext, sm2sig.C1C3C2)))
	}

	r.Restart()
	clone := t.TempDir()
	r.assertOK("Clone", keyserver.Clone(r.Dir, clone))
	r.withFault("new-pin", func() {
		for range 5 {
			r.assertErrorIs("a wrong PIN", r.Client.CheckKey(file), errUnavailable)
		}

		if attempts := len(must(os.ReadFile(filepath.Join(r.device, "new-pin")))); attempts != 1 {
			t.Errorf("the key server tried a wrong PIN %d times, want 1", attempts)
		}

		r.assertErrorIs("a wrong PIN at the start",
			errOf(keyserver.Open(keyserver.Config{Dir: clone, Passphrase: pin})), sdf.ErrPINRefused)
	})
}

// The fake device reports each signing call on a FIFO, and then waits for a file lock. Three calls
// must be inside the device at the same time.
func TestHeadsAreSignedSideBySide(t *testing.T) {
	const epoch, number, payload = 1, 1, 0
	r := startDeviceServer(t, standardDecrypt)
	head, _ := r.GenerateKey(keyclient.RoleHead)
	gate := must(os.Open(r.device))
	fifo := filepath.Join(r.device, "meet")
	r.assertOK("closing the gate",
		errors.Join(syscall.Flock(int(gate.Fd()), syscall.LOCK_EX), syscall.Mkfifo(fifo, 0o600)))
	arrivals := must(os.OpenFile(fifo, os.O_RDWR, 0))
	defer arrivals.Close()

	var group sync.WaitGroup
	for _, province := range []trust.Province{"110000", "310000", "440000"} {
		group.Go(func() { r.assertOK("a head", keyservertest.SignHead(head, province, epoch, number, payload)) })
	}

	arrivals.SetDeadline(time.Now().Add(time.Minute))
	r.assertOK("three signatures inside the device", errOf(io.ReadFull(arrivals, make([]byte, 3))))
	gate.Close()
	group.Wait()
}
