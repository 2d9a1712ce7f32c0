package keyclient

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"net"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/security/keys/keyclient/frame"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/trusttest"
)

var (
	privateKey = trusttest.NewKey()
	message    = []byte("message")
)

func wrappedKeyFile(role Role) []byte {
	f := WrappedKey{Role: role, Ciphertext: []byte{1}}
	if !role.IsSecret() {
		f.PublicKey = privateKey.Public()
	}

	return f.Marshal()
}

func errOf[T any](_ T, err error) error { return err }

type serverBehaviour func(conn net.Conn, request frame.Frame)

// newClientOfFakeServer returns a client of a key server that behaves like b. With nil there is no
// key server.
func newClientOfFakeServer(t *testing.T, cfg Config, b serverBehaviour) *Client {
	cfg.Socket = filepath.Join(t.TempDir(), "s")
	c := New(cfg)
	if b == nil {
		return c
	}

	l := trusttest.Must(net.Listen("unix", cfg.Socket))
	var group sync.WaitGroup
	t.Cleanup(func() {
		c.Close()
		l.Close()
		group.Wait()
	})

	group.Go(func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			group.Go(func() {
				defer conn.Close()
				for request, err := frame.Read(conn); err == nil; request, err = frame.Read(conn) {
					b(conn, request)
				}
			})
		}
	})

	return c
}

func respondWith(code frame.Code, data []byte) serverBehaviour {
	return func(conn net.Conn, _ frame.Frame) { frame.Write(conn, frame.Frame{Code: code, Data: data}) }
}

// Whatever a faulty key server does, every operation fails with ErrUnavailable.
func TestBadKeyServers(t *testing.T) {
	respondWithRawBytes := func(raw string) serverBehaviour {
		return func(conn net.Conn, _ frame.Frame) { io.WriteString(conn, raw) }
	}
	for name, b := range map[string]serverBehaviour{
		"absent":        nil,
		"silent":        respondWithRawBytes(""),
		"stalls":        respondWithRawBytes("\x80\x00\x00\x00\x00\x00\x00\x00\x40half"),
		"huge":          respondWithRawBytes("\x80\x00\x00\x00\x00\xff\xff\xff\xff"),
		"hangs up":      func(conn net.Conn, _ frame.Frame) { conn.Close() },
		"fails":         respondWith(frame.Failed, nil),
		"empty":         respondWith(frame.OK, nil),
		"32 bytes":      respondWith(frame.OK, make([]byte, 32)),
		"other request": respondWith(frame.OK, append(frame.Frame{}.Checksum(message), message...)),
		"unknown code":  respondWith(0, trusttest.Must(privateKey.SignRaw(message))),
		"other message": respondWith(frame.OK, trusttest.Must(privateKey.SignRaw([]byte("other")))),
		"other key":     respondWith(frame.OK, trusttest.Must(trusttest.NewKey().SignRaw(message))),
		"other role":    respondWith(frame.OK, wrappedKeyFile(RoleList)),
	} {
		var observed []error

		// a timeout would hide a wrong answer that is accepted
		timeout := time.Minute
		hangs := name == "silent" || name == "stalls"
		if hangs {
			timeout = 50 * time.Millisecond
		}

		c := newClientOfFakeServer(t, Config{
			Timeout:     timeout,
			ObserveCall: func(_ string, _ time.Duration, err error) { observed = append(observed, err) },
		}, b)
		key := trusttest.Must(c.OpenKey(wrappedKeyFile(RoleHead)))
		for i, err := range []error{
			errOf(key.Sign(message)),
			errOf(key.DeriveKey("a")),
			errOf(c.Unwrap(wrappedKeyFile(RoleSecret))),
			errOf(c.Generate(RoleHead, "")),
			errOf(key.Decrypt(trusttest.Must(key.Public().Encrypt(message, sm2sig.C1C3C2)), sm2sig.C1C3C2)),
		} {
			if !errors.Is(err, sm2sig.ErrUnavailable) {
				t.Errorf("%s: call %d = %v, want ErrUnavailable", name, i, err)
			}

			if errors.Is(err, fs.ErrNotExist) {
				t.Errorf("%s: call %d = %v, which must not match ErrNotExist", name, i, err)
			}

			if !errors.Is(observed[i], sm2sig.ErrUnavailable) {
				t.Errorf("%s: observed error of call %d = %v, want ErrUnavailable", name, i, observed[i])
			}
		}

		if hangs && c.takeIdleConn() != nil {
			t.Errorf("%s: a late answer could reach the next call", name)
		}
	}
}

// The key server stalls every request to sign with the TLCP key. During a flood of such requests,
// signing with the head key still succeeds, and the flood occupies none of the client's ordinary
// call slots.
func TestStalledHandshakesDoNotBlockHeadSigning(t *testing.T) {
	const flood = maxConcurrentCalls + maxConcurrentHandshakes
	arrived := make(chan bool, flood)
	release := make(chan bool)
	c := newClientOfFakeServer(t, Config{Timeout: time.Minute}, func(conn net.Conn, request frame.Frame) {
		if bytes.Equal(request.Key, wrappedKeyFile(RoleTLCPSign)) {
			arrived <- true
			<-release
		}

		respondWith(frame.OK, trusttest.Must(privateKey.SignRaw(request.Data)))(conn, request)
	})

	var group sync.WaitGroup
	for range flood {
		group.Go(func() { trusttest.Must(c.OpenKey(wrappedKeyFile(RoleTLCPSign))).Sign(message) })
	}

	for range maxConcurrentHandshakes {
		<-arrived
	}

	_, err := trusttest.Must(c.OpenKey(wrappedKeyFile(RoleHead))).Sign(message)
	if err != nil || len(c.callSlots) != 0 {
		t.Errorf("Sign = %v, and handshakes occupy %d of its slots", err, len(c.callSlots))
	}

	close(release)
	group.Wait()
}

func FuzzParseFile(f *testing.F) {
	f.Add(wrappedKeyFile(RoleHead))
	f.Add(append([]byte("Node: a\n"), wrappedKeyFile(RoleSecret)...))
	f.Fuzz(func(t *testing.T, data []byte) {
		file, err := ParseWrappedKey(data)
		if err != nil || len(data) > maxFileBytes/2 {
			return
		}

		again, err := ParseWrappedKey(file.Marshal())
		if err != nil {
			t.Fatal(err)
		}

		if again.ID != file.ID {
			t.Errorf("ID after a round trip = %v, want %v", again.ID, file.ID)
		}

		if again.Role != file.Role {
			t.Errorf("Role after a round trip = %v, want %v", again.Role, file.Role)
		}

		if !bytes.Equal(again.Ciphertext, file.Ciphertext) {
			t.Errorf("Ciphertext after a round trip = %x, want %x", again.Ciphertext, file.Ciphertext)
		}
	})
}

// Package frame does not import the limit of a list, so that hutong-sdf stays small.
func TestLargestTrustListFitsFrame(t *testing.T) {
	const signedBytes = list.MaxBytes/4*3 + 1<<10 // the payload, and the prefix that DSSE signs with it
	if frame.MaxDataBytes < signedBytes {
		t.Errorf("MaxDataBytes = %d, want at least %d", frame.MaxDataBytes, signedBytes)
	}
}
