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

func newRecordReaderOf(p recordCipher, input []byte) *recordReader {
	return &recordReader{halfConn: halfConn{cipher: p}, source: bytes.NewReader(input)}
}

// For both cipher suites, the master secret, the Finished data and the decrypted records match
// testdata/known-answers.json, as do the encrypted GCM records. testdata/known-answers.py computes
// the answers with OpenSSL and libgcrypt.
func TestKnownAnswers(t *testing.T) {
	const recordSequence = 258 // as in the script
	var answers map[string]string
	if err := json.Unmarshal(must(os.ReadFile("testdata/known-answers.json")), &answers); err != nil {
		t.Fatal(err)
	}

	knownAnswer := func(name string) []byte { return must(hex.DecodeString(answers[name])) }
	assertKnownAnswer := func(name string, got []byte) {
		if want := knownAnswer(name); len(want) == 0 || !bytes.Equal(got, want) {
			t.Errorf("%s = %x, want %x", name, got, want)
		}
	}

	for _, suite := range bothSuites {
		h := &handshake{
			Conn:         &Conn{state: State{Suite: suite}},
			transcript:   knownAnswer("plain"),
			clientRandom: knownAnswer("client random"),
			serverRandom: knownAnswer("server random"),
		}
		h.deriveKeys(knownAnswer("premaster"))
		assertKnownAnswer("master", h.masterSecret)
		for side, p := range map[string]recordCipher{"client ": h.nextInCipher, "server ": h.nextOutCipher} {
			assertKnownAnswer(side+"finished", h.finishedVerifyData(side == "client "))
			r := newRecordReaderOf(p, knownAnswer(side+suite.String()))
			r.sequence = recordSequence
			assertKnownAnswer("plain", must(r.readRecord(recordApplicationData)))
			if suite == GCM { // CBC has a random IV
				out := &halfConn{cipher: p, sequence: recordSequence}
				record := out.appendRecords(nil, recordApplicationData, knownAnswer("plain"))
				assertKnownAnswer(side+suite.String(), record)
			}
		}
	}
}

// Every valid padding is accepted, and a change to the plaintext, the MAC or the padding is
// rejected. The lengths put the end of the plaintext at each position of an SM3 block.
func TestCBCPaddings(t *testing.T) {
	key := []byte("0123456789abcdef")
	macKey := bytes.Repeat([]byte{7}, macSize)
	c := newCBC(key, macKey)
	encryptAndDecrypt := func(content []byte) ([]byte, bool) {
		body := append(make([]byte, blockSize), content...)
		cipher.NewCBCEncrypter(newSM4(key), body[:blockSize]).CryptBlocks(body[blockSize:], content)
		return c.decrypt(new(macHeader), body)
	}

	for n := range 330 {
		plain := bytes.Repeat([]byte{byte(n)}, n)
		mac := sm3.HMAC(macKey, new(macHeader).withLength(n), plain)
		for padding := blockSize - n%blockSize; padding <= 256; padding += blockSize {
			content := slices.Concat(plain, mac[:], bytes.Repeat([]byte{byte(padding - 1)}, padding))
			if got, ok := encryptAndDecrypt(content); !ok || !bytes.Equal(got, plain) {
				t.Fatalf("%d bytes with %d of padding are refused", n, padding)
			}

			for _, at := range []int{max(0, n-1), n + macSize - 1, n + macSize, len(content) - 2, len(content) - 1} {
				content[at] ^= 0x80
				if _, ok := encryptAndDecrypt(content); ok {
					t.Fatalf("%d bytes with %d of padding are accepted with byte %d changed", n, padding, at)
				}

				content[at] ^= 0x80
			}
		}
	}
}

// Decryption hashes the same number of bytes whatever the padding is, so that timing does not reveal
// it.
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

// A read that times out in the middle of a record loses nothing, wherever the record is cut.
func TestRecordCutInTwo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, suite := range bothSuites {
			a, b := net.Pipe()
			clientCfg, serverCfg := newMutualAuthConfigs(suite)
			client := Client(a, clientCfg)
			server := Server(b, serverCfg)
			mustHandshake(t, client, server)
			got := make([]byte, 10)
			for cut, size := 1, 2; cut < size; cut++ {
				record := client.out.appendRecords(nil, recordApplicationData, []byte("hello"))
				size = len(record)
				_, err := newRecordReaderOf(server.in.cipher, record[:cut]).readRecord(recordApplicationData)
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

// The client sends a good record, commits the named fault, and sends a further good record. The
// server delivers only the first. Its reads and writes then fail, and the client receives the
// matching alert.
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
			client, server := newConnectedPair(t, suite)
			nextRecord := func(kind byte) []byte { return client.out.appendRecords(nil, kind, []byte("hello")) }
			first := nextRecord(recordApplicationData)
			want := errBadRecordMAC
			var bad []byte
			switch name {
			case "changed":
				bad = nextRecord(recordApplicationData)
				bad[recordHeaderSize] ^= 1
			case "repeated":
				bad = first
			case "dropped":
				nextRecord(recordApplicationData)
			case "made into two":
				body := nextRecord(recordApplicationData)[recordHeaderSize:]
				bad = append(
					plainRecord(recordApplicationData, body[:16]...),
					plainRecord(recordApplicationData, body[16:]...)...)
			case "forged close_notify":
				bad = plainRecord(recordAlert, alertLevelWarning, 0)
			case "renegotiation":
				bad = nextRecord(recordHandshake)
				want = errUnexpectedMessage
			}

			client.conn.Write(slices.Concat(first, bad, nextRecord(recordApplicationData)))
			got, err := io.ReadAll(server)
			_, secondReadErr := io.ReadAll(server)
			_, writeErr := server.Write(got)
			_, clientErr := io.ReadAll(client)
			if string(got) != "hello" {
				t.Errorf("%v, %s: data read = %q, want \"hello\"", suite, name, string(got))
			}

			if err != want {
				t.Errorf("%v, %s: first read = %v, want %v", suite, name, err, want)
			}

			if secondReadErr != want {
				t.Errorf("%v, %s: second read = %v, want %v", suite, name, secondReadErr, want)
			}

			if writeErr == nil {
				t.Errorf("%v, %s: Write() = nil, want an error", suite, name)
			}

			if clientErr != want.alert {
				t.Errorf("%v, %s: the client's read = %v, want %v", suite, name, clientErr, want.alert)
			}
		}
	}
}

func TestCloseInterruptsBlockedReadAndWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, blocked := range []func(*Conn, []byte) (int, error){(*Conn).Read, (*Conn).Write} {
			a, b := net.Pipe()
			clientCfg, serverCfg := newMutualAuthConfigs()
			client := Client(a, clientCfg)
			done := make(chan error)
			mustHandshake(t, client, Server(b, serverCfg))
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
	newCipher := func(suite Suite) recordCipher {
		p, _ := deriveRecordCiphers(suite, []byte("master"), nil, nil)
		return p
	}

	for _, suite := range bothSuites {
		f.Add((&halfConn{cipher: newCipher(suite)}).appendRecords(nil, recordApplicationData, []byte("hello")))
	}

	f.Fuzz(func(t *testing.T, input []byte) {
		for _, suite := range bothSuites {
			got, err := newRecordReaderOf(newCipher(suite), input).readRecord(recordApplicationData)
			if err == nil && string(got) != "hello" {
				t.Errorf("%v accepts the forgery %q", suite, got)
			}

			encrypted := (&halfConn{cipher: newCipher(suite)}).appendRecords(nil, recordApplicationData, input)
			got, err = newRecordReaderOf(newCipher(suite), encrypted).readRecord(recordApplicationData)
			if !bytes.Equal(got, input[:min(len(input), maxPlaintext)]) {
				t.Errorf("%v: round trip = %x, %v", suite, got, err)
			}
		}
	})
}
