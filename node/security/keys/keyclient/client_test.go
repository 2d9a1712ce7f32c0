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
	private = trusttest.NewKey()
	message = []byte("message")
)

func fileOf(role Role) []byte {
	f := WrappedKey{Role: role, Ciphertext: []byte{1}}
	if !role.IsSecret() {
		f.PublicKey = private.Public()
	}

	return f.Marshal()
}

func errOf[T any](_ T, err error) error { return err }

type behaviour func(conn net.Conn, request frame.Frame)

// fake returns a client of a key server that behaves like b. With nil there is no key server.
func fake(t *testing.T, cfg Config, b behaviour) *Client {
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

func answers(code frame.Code, data []byte) behaviour {
	return func(conn net.Conn, _ frame.Frame) { frame.Write(conn, frame.Frame{Code: code, Data: data}) }
}

func TestBadKeyServers(t *testing.T) {
	writes := func(raw string) behaviour { return func(conn net.Conn, _ frame.Frame) { io.WriteString(conn, raw) } }
	for name, b := range map[string]behaviour{
		"absent":        nil,
		"silent":        writes(""),
		"stalls":        writes("\x80\x00\x00\x00\x00\x00\x00\x00\x40half"),
		"huge":          writes("\x80\x00\x00\x00\x00\xff\xff\xff\xff"),
		"hangs up":      func(conn net.Conn, _ frame.Frame) { conn.Close() },
		"fails":         answers(frame.Failed, nil),
		"empty":         answers(frame.OK, nil),
		"32 bytes":      answers(frame.OK, make([]byte, 32)),
		"other request": answers(frame.OK, append(frame.Frame{}.Checksum(message), message...)),
		"unknown code":  answers(0, trusttest.Must(private.SignRaw(message))),
		"other message": answers(frame.OK, trusttest.Must(private.SignRaw([]byte("other")))),
		"other key":     answers(frame.OK, trusttest.Must(trusttest.NewKey().SignRaw(message))),
		"other role":    answers(frame.OK, fileOf(RoleList)),
	} {
		var observed []error

		// a timeout would hide a wrong answer that is accepted
		timeout := time.Minute
		hangs := name == "silent" || name == "stalls"
		if hangs {
			timeout = 50 * time.Millisecond
		}

		c := fake(t, Config{
			Timeout:     timeout,
			ObserveCall: func(_ string, _ time.Duration, err error) { observed = append(observed, err) },
		}, b)
		key := trusttest.Must(c.OpenKey(fileOf(RoleHead)))
		for i, err := range []error{
			errOf(key.Sign(message)),
			errOf(key.DeriveKey("a")),
			errOf(c.Unwrap(fileOf(RoleSecret))),
			errOf(c.Generate(RoleHead, "")),
			errOf(key.Decrypt(trusttest.Must(key.Public().Encrypt(message, sm2sig.C1C3C2)), sm2sig.C1C3C2)),
		} {
			if !errors.Is(err, sm2sig.ErrUnavailable) ||
				errors.Is(err, fs.ErrNotExist) ||
				!errors.Is(observed[i], sm2sig.ErrUnavailable) {
				t.Errorf("%s: call %d = %v, observed %v, want ErrUnavailable", name, i, err, observed[i])
			}
		}

		if hangs && c.takeIdleConn() != nil {
			t.Errorf("%s: a late answer could reach the next call", name)
		}
	}
}

func TestHandshakesBlockNoHead(t *testing.T) {
	const flood = maxConcurrentCalls + maxConcurrentHandshakes
	arrived := make(chan bool, flood)
	release := make(chan bool)
	c := fake(t, Config{Timeout: time.Minute}, func(conn net.Conn, request frame.Frame) {
		if bytes.Equal(request.Key, fileOf(RoleTLCPSign)) {
			arrived <- true
			<-release
		}

		answers(frame.OK, trusttest.Must(private.SignRaw(request.Data)))(conn, request)
	})

	var group sync.WaitGroup
	for range flood {
		group.Go(func() { trusttest.Must(c.OpenKey(fileOf(RoleTLCPSign))).Sign(message) })
	}

	for range maxConcurrentHandshakes {
		<-arrived
	}

	if _, err := trusttest.Must(c.OpenKey(fileOf(RoleHead))).Sign(message); err != nil || len(c.callSlots) != 0 {
		t.Errorf("Sign = %v, and handshakes occupy %d of its slots", err, len(c.callSlots))
	}

	close(release)
	group.Wait()
}

func FuzzParseFile(f *testing.F) {
	f.Add(fileOf(RoleHead))
	f.Add(append([]byte("Node: a\n"), fileOf(RoleSecret)...))
	f.Fuzz(func(t *testing.T, data []byte) {
		file, err := ParseWrappedKey(data)
		if err != nil || len(data) > maxFileBytes/2 {
			return
		}

		again, err := ParseWrappedKey(file.Marshal())
		if err != nil ||
			again.ID != file.ID ||
			again.Role != file.Role ||
			!bytes.Equal(again.Ciphertext, file.Ciphertext) {
			t.Errorf("round trip = %v, %v, want %v", again, err, file)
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
