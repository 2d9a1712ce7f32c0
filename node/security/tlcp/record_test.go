package tlcp

import (
	"bytes"
	"crypto/cipher"
	"encoding"
	"encoding/hex"
	"encoding/json"
	"errors"
	"hash"
	"io"
	"net"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

func readerOf(p recordCipher, input []byte) *recordReader {
	return &recordReader{halfConn: halfConn{cipher: p}, source: bytes.NewReader(input)}
}

// testdata/known-answers.py computes the answers with OpenSSL and libgcrypt.
func TestKnownAnswers(t *testing.T) {
	var answers map[string]string
	if err := json.Unmarshal(must(os.ReadFile("testdata/known-answers.json")), &answers); err != nil {
		t.Fatal(err)
	}

	known := func(name string) []byte { return must(hex.DecodeString(answers[name])) }
	check := func(name string, got []byte) {
		if want := known(name); len(want) == 0 || !bytes.Equal(got, want) {
			t.Errorf("%s = %x, want %x", name, got, want)
		}
	}

	for _, suite := range bothSuites {
		h := &handshake{
			Conn:         &Conn{state: State{Suite: suite}},
			transcript:   known("plain"),
			clientRandom: known("client random"),
			serverRandom: known("server random"),
		}
		h.deriveKeys(known("premaster"))
		check("master", h.masterSecret)
		for side, p := range map[string]recordCipher{"client ": h.nextInCipher, "server ": h.nextOutCipher} {
			check(side+"finished", h.finishedVerifyData(side == "client "))
			r := readerOf(p, known(side+suite.String()))
			r.sequence = 258
			check("plain", must(r.readRecord(recordApplicationData)))
			if suite == GCM { // CBC has a random IV
				check(
					side+suite.String(),
					(&halfConn{cipher: p, sequence: 258}).appendRecords(nil, recordApplicationData, known("plain")),
				)
			}
		}
	}
}

// The lengths put the end of the plaintext at each position of an SM3 block.
func TestCBCPaddings(t *testing.T) {
	key := []byte("0123456789abcdef")
	macKey := bytes.Repeat([]byte{7}, macSize)
	c := newCBC(key, macKey)
	open := func(content []byte) ([]byte, bool) {
		body := append(make([]byte, blockSize), content...)
		cipher.NewCBCEncrypter(newSM4(key), body[:blockSize]).CryptBlocks(body[blockSize:], content)
		return c.decrypt(new(macHeader), body)
	}

	for n := range 330 {
		plain := bytes.Repeat([]byte{byte(n)}, n)
		mac := sm3.HMAC(macKey, new(macHeader).withLength(n), plain)
		for padding := blockSize - n%blockSize; padding <= 256; padding += blockSize {
			content := slices.Concat(plain, mac[:], bytes.Repeat([]byte{byte(padding - 1)}, padding))
			if got, ok := open(content); !ok || !bytes.Equal(got, plain) {
				t.Fatalf("%d bytes with %d of padding are refused", n, padding)
			}

			for _, at := range []int{max(0, n-1), n + macSize - 1, n + macSize, len(content) - 2, len(content) - 1} {
				content[at] ^= 0x80
				if _, ok := open(content); ok {
					t.Fatalf("%d bytes with %d of padding are accepted with byte %d changed", n, padding, at)
				}

				content[at] ^= 0x80
			}
		}
	}
}

func TestCBCHashesTheSameForEachPadding(t *testing.T) {
	c := newCBC(make([]byte, keySize), nil)
	spy := &spyHash{savedHash: c.hash.(savedHash)}
	c.hash = spy
	var want []int
	for padding := range 256 {
		body := bytes.Repeat([]byte{byte(padding)}, 256) // the longest paddings do not fit
		c.encrypter.SetIV(body[:blockSize])
		c.encrypter.CryptBlocks(body[blockSize:], body[blockSize:])
		spy.writes = nil
		c.decrypt(new(macHeader), body)
		if padding == 0 {
			want = spy.writes
		}

		if len(want) == 0 || !slices.Equal(spy.writes, want) {
			t.Fatalf("padding %d: hashed %v bytes, want %v", padding, spy.writes, want)
		}
	}
}

type savedHash interface {
	hash.Hash
	encoding.BinaryAppender
}

type spyHash struct {
	savedHash
	writes []int
}

func (s *spyHash) Write(b []byte) (int, error) {
	s.writes = append(s.writes, len(b))
	return s.savedHash.Write(b)
}

func TestRecordCutInTwo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, suite := range bothSuites {
			a, b := net.Pipe()
			cc, sc := configs(suite)
			client := Client(a, cc)
			server := Server(b, sc)
			mustShake(t, client, server)
			got := make([]byte, 10)
			for cut, size := 1, 2; cut < size; cut++ {
				record := client.out.appendRecords(nil, recordApplicationData, []byte("hello"))
				size = len(record)
				_, err := readerOf(server.in.cipher, record[:cut]).readRecord(recordApplicationData)
				if err != io.ErrUnexpectedEOF {
					t.Fatalf("%v, the stream ends after %d bytes: %v", suite, cut, err)
				}

				go a.Write(record[:cut])
				server.SetReadDeadline(time.Now().Add(time.Second))
				if n, err := server.Read(got); n > 0 || !errors.Is(err, os.ErrDeadlineExceeded) {
					t.Fatalf("%v, the first %d bytes: Read() = %d, %v", suite, cut, n, err)
				}

				go a.Write(record[cut:])
				server.SetReadDeadline(time.Time{})
				if n, err := server.Read(got); string(got[:n]) != "hello" {
					t.Fatalf("%v, the rest after %d bytes: Read() = %q, %v", suite, cut, got[:n], err)
				}
			}
		}
	})
}

func TestBadRecordsEndTheConnection(t *testing.T) {
	for _, suite := range bothSuites {
		for _, name := range []string{
			"changed",
			"repeated",
			"dropped",
			"made into two",
			"forged close_notify",
			"renegotiation",
		} {
			client, server := connect(t, suite)
			next := func(kind byte) []byte { return client.out.appendRecords(nil, kind, []byte("hello")) }
			first := next(recordApplicationData)
			want := errBadRecordMAC
			var bad []byte
			switch name {
			case "changed":
				bad = next(recordApplicationData)
				bad[recordHeaderSize] ^= 1
			case "repeated":
				bad = first
			case "dropped":
				next(recordApplicationData)
			case "made into two":
				body := next(recordApplicationData)[recordHeaderSize:]
				bad = append(
					plainRecord(recordApplicationData, body[:16]...),
					plainRecord(recordApplicationData, body[16:]...)...)
			case "forged close_notify":
				bad = plainRecord(recordAlert, alertLevelWarning, 0)
			case "renegotiation":
				bad = next(recordHandshake)
				want = errUnexpectedMessage
			}

			client.conn.Write(slices.Concat(first, bad, next(recordApplicationData)))
			got, err := io.ReadAll(server)
			_, again := io.ReadAll(server)
			_, writing := server.Write(got)
			_, told := io.ReadAll(client)
			if string(got) != "hello" || err != want || again != want || writing == nil || told != want.alert {
				t.Errorf("%v, %s: read %q, %v, then %v; writing: %v; the client sees %v",
					suite, name, got, err, again, writing, told)
			}
		}
	}
}

func TestCloseWithAPeerThatDoesNotRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, blocked := range []func(*Conn, []byte) (int, error){(*Conn).Read, (*Conn).Write} {
			a, b := net.Pipe()
			cc, sc := configs()
			client := Client(a, cc)
			done := make(chan error)
			mustShake(t, client, Server(b, sc))
			go func() {
				_, err := blocked(client, []byte{0})
				done <- err
			}()

			synctest.Wait()
			client.Close()
			if <-done == nil {
				t.Error("an interrupted call succeeded")
			}
		}
	})
}

func FuzzRecord(f *testing.F) {
	keys := func(suite Suite) recordCipher {
		p, _ := deriveRecordCiphers(suite, []byte("master"), nil, nil)
		return p
	}

	for _, suite := range bothSuites {
		f.Add((&halfConn{cipher: keys(suite)}).appendRecords(nil, recordApplicationData, []byte("hello")))
	}

	f.Fuzz(func(t *testing.T, input []byte) {
		for _, suite := range bothSuites {
			if got, err := readerOf(
				keys(suite),
				input,
			).readRecord(recordApplicationData); err == nil &&
				string(got) != "hello" {
				t.Errorf("%v accepts the forgery %q", suite, got)
			}

			encrypted := (&halfConn{cipher: keys(suite)}).appendRecords(nil, recordApplicationData, input)
			got, err := readerOf(keys(suite), encrypted).readRecord(recordApplicationData)
			if !bytes.Equal(got, input[:min(len(input), maxPlaintext)]) {
				t.Errorf("%v: round trip = %x, %v", suite, got, err)
			}
		}
	})
}
