package tlcp

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/emmansun/gmsm/smx509"

	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

// The handshake fails only if a required client certificate is missing. The server learns the
// client's identity only if it asked for one.
func TestClientCertificates(t *testing.T) {
	for _, suite := range bothSuites {
		for _, policy := range []ClientAuth{NoClientCert, OptionalClientCert, RequireClientCert} {
			for _, id := range []*Identity{nil, clientIdentity} {
				a, b := newSocketPair(t)
				clientCfg, serverCfg := newMutualAuthConfigs(suite)
				clientCfg.Identity = always(id)
				serverCfg.ClientAuth = policy
				client := Client(a, clientCfg)
				server := Server(b, serverCfg)
				if id == nil && policy == RequireClientCert {
					clientErr, serverErr := runHandshake(client, server)
					if clientErr == nil {
						t.Error("anonymous client: the client's Handshake() = nil, want an error")
					}

					if !errors.Is(serverErr, errNoClientCertificate) {
						t.Errorf("anonymous client: the server's Handshake() = %v, want %v",
							serverErr, errNoClientCertificate)
					}

					continue
				}

				mustHandshake(t, client, server)
				got := server.State()
				if got.Suite != suite || (got.Peer != nil) != (id != nil && policy != NoClientCert) {
					t.Errorf("%v, policy %d, certificate %t: State() = %v", suite, policy, id != nil, got)
				}

				assertEchoWorks(t, client, server)
			}
		}
	}
}

// Each identity is presented first by a client, whose certificates are optional, and then by a
// server. The other side must accept it, or fail with the given text.
func TestPeerCertificates(t *testing.T) {
	good := rootCA.issueIdentity("server")
	impostor := keyPair{}.issueKeyPair("root", smx509.KeyUsageCertSign).issueIdentity("server")
	sub := rootCA.issueKeyPair("sub", smx509.KeyUsageCertSign)
	goodIdentityWith := func(change func(*Identity)) *Identity {
		id := *good
		change(&id)
		return &id
	}

	identityUnder := func(ca keyPair) *Identity {
		id := ca.issueIdentity("server")
		id.Chain = []*certs.Certificate{ca.cert}
		return id
	}

	oldOrder := identityUnder(sub)
	oldOrder.EncryptCert, oldOrder.Chain[0] = oldOrder.Chain[0], oldOrder.EncryptCert
	forMail := func(c *smx509.Certificate) { c.ExtKeyUsage = []smx509.ExtKeyUsage{smx509.ExtKeyUsageEmailProtection} }
	for name, tt := range map[string]struct {
		id   *Identity
		want string
	}{
		"intermediate CA":    {identityUnder(sub), ""},
		"CA between the two": {oldOrder, ""},
		"swapped": {
			&Identity{
				SignCert:    good.EncryptCert,
				SignKey:     good.EncryptKey,
				EncryptCert: good.SignCert,
				EncryptKey:  good.SignKey,
			},
			"swapped",
		},
		"one and its CA": {
			goodIdentityWith(func(id *Identity) { id.EncryptCert = rootCA.cert }),
			"requires both a signing certificate and an encryption",
		},
		"one twice": {
			goodIdentityWith(func(id *Identity) { id.EncryptCert = id.SignCert }),
			"not for encryption",
		},
		"two subjects": {
			goodIdentityWith(func(id *Identity) { id.EncryptCert = clientIdentity.EncryptCert }),
			"different owners",
		},
		"forged encryption": {
			goodIdentityWith(func(id *Identity) { id.EncryptCert = impostor.EncryptCert }),
			"no path",
		},
		"forged signing": {goodIdentityWith(func(id *Identity) {
			id.SignCert = impostor.SignCert
			id.SignKey = impostor.SignKey
		}), "no path"},
		"without the key": {
			goodIdentityWith(func(id *Identity) { id.SignKey = impostor.SignKey }),
			"signature of the TLCP handshake",
		},
		"too many": {
			goodIdentityWith(func(id *Identity) { id.Chain = slices.Repeat([]*certs.Certificate{sub.cert}, 6) }),
			"too large",
		},
		"its own root":     {identityUnder(keyPair{}.issueKeyPair("other", smx509.KeyUsageCertSign)), "no path"},
		"issued by a leaf": {identityUnder(keyPair{clientIdentity.SignCert, clientIdentity.SignKey}), "no path"},
		"expired": {
			rootCA.issueIdentity("server", func(c *smx509.Certificate) { c.NotAfter = time.Unix(1e9, 0) }),
			"not in force",
		},
		"for mail": {rootCA.issueIdentity("server", forMail), "extended key usage"},
		"CA for mail": {
			identityUnder(rootCA.issueKeyPair("sub", smx509.KeyUsageCertSign, forMail)),
			"extended key usage",
		},
		"one key": {goodIdentityWith(func(id *Identity) {
			id.EncryptCert = rootCA.certify(
				"server",
				smx509.KeyUsageKeyEncipherment,
				id.SignKey.CryptoSigner().Public(),
			)
		}), "same key"},
	} {
		assertHandshakeResult := func(verifier *Conn, err error) {
			if (err == nil) != (tt.want == "") || (err != nil && !strings.Contains(err.Error(), tt.want)) {
				t.Errorf("%s, judged by the client %t: Handshake() = %v, want %q", name, verifier.isClient, err, tt.want)
			}

			if err != nil && verifier.State().Peer != nil {
				t.Errorf("%s, judged by the client %t: State().Peer is set after a failure", name, verifier.isClient)
			}
		}

		a, b := newSocketPair(t)
		clientCfg, serverCfg := newMutualAuthConfigs()
		clientCfg.Identity = always(tt.id)
		serverCfg.ClientAuth = OptionalClientCert
		server := Server(b, serverCfg)
		_, err := runHandshake(Client(a, clientCfg), server)
		assertHandshakeResult(server, err)
		if tt.id == oldOrder { // this package's server cannot send that order
			continue
		}

		a, b = newSocketPair(t)
		clientCfg, serverCfg = newMutualAuthConfigs()
		serverCfg.Identity = always(tt.id)
		client := Client(a, clientCfg)
		err, _ = runHandshake(client, Server(b, serverCfg))
		assertHandshakeResult(client, err)
	}
}

// Each change to the client's and the server's configuration makes the client fail with the given
// text. The empty text means success.
func TestConfigDeterminesHandshakeResult(t *testing.T) {
	accept := func(*Peer) error { return nil }
	for want, change := range map[string]func(c, s *Config){
		"": func(c, _ *Config) {
			c.Authorities = nil
			c.VerifyPeer = accept
		},
		"no CA": func(c, _ *Config) { c.Authorities = nil },
		"no CA is": func(c, _ *Config) {
			c.Authorities = always[*CAPool](nil)
			c.VerifyPeer = accept
		},
		"not other": func(c, _ *Config) { c.ServerName = "other" },
		"unwanted":  func(c, _ *Config) { c.VerifyPeer = func(*Peer) error { return errors.New("unwanted") } },
		"handshake_failure": func(c, s *Config) {
			c.Suites = []Suite{CBC}
			s.Suites = []Suite{GCM}
		},
		"internal_error": func(_, s *Config) { s.Identity = nil },
	} {
		a, b := newSocketPair(t)
		clientCfg, serverCfg := newMutualAuthConfigs()
		change(clientCfg, serverCfg)
		err, _ := runHandshake(Client(a, clientCfg), Server(b, serverCfg))
		if (err == nil) != (want == "") || (err != nil && !strings.Contains(err.Error(), want)) {
			t.Errorf("Handshake() = %v, want %q", err, want)
		}
	}
}

func plainRecord(kind byte, body ...byte) []byte {
	return append([]byte{kind, 1, 1}, vector16(body)...)
}

func handshakeRecord(kind byte, body []byte) []byte {
	return plainRecord(recordHandshake, append([]byte{kind}, vector24(body)...)...)
}

// A scriptedPeer is a peer that sends fixed bytes and ignores the answers.
type scriptedPeer struct {
	net.Conn
	input *bytes.Reader
}

func (s scriptedPeer) Read(b []byte) (int, error)     { return s.input.Read(b) }
func (scriptedPeer) Write(b []byte) (int, error)      { return len(b), nil }
func (scriptedPeer) Close() error                     { return nil }
func (scriptedPeer) SetWriteDeadline(time.Time) error { return nil }

func handshakeWithScriptedPeer(toClient bool, input []byte) error {
	clientCfg, serverCfg := newMutualAuthConfigs()
	if toClient {
		return Client(scriptedPeer{input: bytes.NewReader(input)}, clientCfg).Handshake()
	}

	return Server(scriptedPeer{input: bytes.NewReader(input)}, serverCfg).Handshake()
}

// A client or a server receives fixed bytes from its peer, and its handshake fails with the given
// error.
func TestBadMessages(t *testing.T) {
	const sentToClient, sentToServer = true, false
	random := make([]byte, randomSize)
	clientHello := handshakeRecord(typeClientHello, marshalClientHello(random, bothSuites))
	serverHello := handshakeRecord(typeServerHello, marshalServerHello(random, GCM))
	oneCert := handshakeRecord(typeCertificate, vector24(vector24(serverIdentity.SignCert.Raw)))
	twoCerts := handshakeRecord(typeCertificate, marshalCertificates(serverIdentity))
	keyExchange := handshakeRecord(
		typeClientKeyExchange,
		vector16(marshalCiphertext(must(serverIdentity.EncryptKey.Public().Encrypt(newPremaster(), sm2sig.C1C3C2)))),
	)
	changeCipherSpec := plainRecord(recordChangeCipherSpec, 1)
	for name, tt := range map[string]struct {
		toClient bool
		input    []byte
		want     error
	}{
		"HTTP": {sentToServer, []byte("GET / HTTP/1.1\r\n"), ErrNotTLCP},
		"foreign suites offered": {
			sentToServer,
			handshakeRecord(typeClientHello, marshalClientHello(random, []Suite{0xc02f, 0xe011, 0xe019})),
			errNoCommonSuite,
		},
		"foreign suite chosen": {
			sentToClient,
			handshakeRecord(typeServerHello, marshalServerHello(random, 0xc02f)),
			errNoCommonSuite,
		},
		"client with one certificate": {sentToServer, slices.Concat(clientHello, oneCert), errIncompletePair},
		"server with one certificate": {sentToClient, slices.Concat(serverHello, oneCert), errIncompletePair},
		"server with none": {
			sentToClient,
			slices.Concat(serverHello, handshakeRecord(typeCertificate, vector24(nil))),
			errIncompletePair,
		},
		"no Certificate": {sentToServer, slices.Concat(clientHello, keyExchange), errUnexpectedMessage},
		"no CertificateVerify": {
			sentToServer,
			slices.Concat(clientHello, twoCerts, keyExchange, changeCipherSpec),
			errUnexpectedMessage,
		},
		"no ServerKeyExchange": {
			sentToClient,
			slices.Concat(serverHello, twoCerts, handshakeRecord(typeServerHelloDone, nil)),
			errUnexpectedMessage,
		},
		"early ChangeCipherSpec": {sentToClient, slices.Concat(serverHello, changeCipherSpec), errUnexpectedMessage},
		"early data": {
			sentToServer,
			slices.Concat(clientHello, plainRecord(recordApplicationData, 1)),
			errUnexpectedMessage,
		},
		"trailing byte": {
			sentToServer,
			handshakeRecord(typeClientHello, append(marshalClientHello(random, bothSuites), 0)),
			errMalformed,
		},
		"huge message": {sentToServer, plainRecord(recordHandshake, typeClientHello, 1, 0, 0), errTooLarge},
		"huge record":  {sentToServer, []byte{recordHandshake, 1, 1, 0xff, 0xff}, errTooLarge},
		"empty record": {sentToServer, plainRecord(recordHandshake), errUnexpectedMessage},
		"endless warnings": {
			sentToServer,
			bytes.Repeat(plainRecord(recordAlert, alertLevelWarning, 90), 100),
			errUnexpectedMessage,
		},
	} {
		if err := handshakeWithScriptedPeer(tt.toClient, tt.input); !errors.Is(err, tt.want) {
			t.Errorf("%s: Handshake() = %v, want %v", name, err, tt.want)
		}
	}
}

func TestTLSIsRefused(t *testing.T) {
	a, b := newSocketPair(t)
	_, serverCfg := newMutualAuthConfigs()
	clientErr, serverErr := runHandshake(tls.Client(a, &tls.Config{ServerName: "server"}), Server(b, serverCfg))
	if clientErr == nil {
		t.Error("the client's Handshake() = nil, want an error")
	}

	if !errors.Is(serverErr, ErrNotTLCP) {
		t.Errorf("the server's Handshake() = %v, want ErrNotTLCP", serverErr)
	}
}

// An attacker replaces the GCM suite with CBC in the ClientHello. The Finished message reveals that.
func TestDowngradeIsNoticed(t *testing.T) {
	a, b := newSocketPair(t)
	clientCfg, serverCfg := newMutualAuthConfigs()
	serverCfg.ClientAuth = NoClientCert
	a.onWrite = func(b []byte) []byte { return bytes.Replace(b, []byte{0, 4, 0xe0, 0x53}, []byte{0, 4, 0xe0, 0x13}, 1) }
	clientErr, serverErr := runHandshake(Client(a, clientCfg), Server(b, serverCfg))
	if clientErr == nil {
		t.Error("the client's Handshake() = nil, want an error")
	}

	if !errors.Is(serverErr, errFinishedMismatch) {
		t.Errorf("the server's Handshake() = %v, want %v", serverErr, errFinishedMismatch)
	}
}

func TestMessagesInRecordsOfOneByte(t *testing.T) {
	splitIntoOneByteRecords := func(flight []byte) (out []byte) {
		for len(flight) > 0 && flight[0] == recordHandshake {
			end := recordHeaderSize + int(flight[3])<<8 + int(flight[4])
			for _, b := range flight[recordHeaderSize:end] {
				out = append(out, plainRecord(recordHandshake, b)...)
			}

			flight = flight[end:]
		}

		return append(out, flight...)
	}

	a, b := newSocketPair(t)
	a.onWrite = splitIntoOneByteRecords
	b.onWrite = splitIntoOneByteRecords
	clientCfg, serverCfg := newMutualAuthConfigs()
	mustHandshake(t, Client(a, clientCfg), Server(b, serverCfg))
}

// handshakeWithPremaster runs a client that sends ciphertext, derives its keys from premaster, and
// signs the messages as GmSSL does.
func handshakeWithPremaster(t *testing.T, ciphertext, premaster []byte) error {
	a, b := newSocketPair(t)
	clientCfg, serverCfg := newMutualAuthConfigs()
	done := make(chan error)
	go func() { done <- Server(b, serverCfg).Handshake() }()
	defer func() { <-done }()

	h := &handshake{Conn: Client(a, clientCfg), identity: clientIdentity, caPool: clientCfg.Authorities()}
	steps := h.steps()
	steps[len(steps)-3] = func() error {
		h.queueMessage(typeCertificate, marshalCertificates(clientIdentity))
		h.queueMessage(typeClientKeyExchange, vector16(marshalCiphertext(ciphertext)))
		h.deriveKeys(premaster)
		return h.queueSignature(typeCertificateVerify, h.transcript)
	}

	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}

	return nil
}

// Every bad premaster secret causes the same alert, so that the server is not a decryption oracle.
// In handshakeWithPremaster, a client sends the given ciphertext and derives its own keys from the
// given secret.
func TestBadPremastersLookAlike(t *testing.T) {
	encrypt := func(b []byte) []byte { return must(serverIdentity.EncryptKey.Public().Encrypt(b, sm2sig.C1C3C2)) }
	flipBitInByte := func(b []byte, i int) []byte {
		b = bytes.Clone(b)
		b[i] ^= 1
		return b
	}

	secret := newPremaster()
	if err := handshakeWithPremaster(t, encrypt(secret), secret); err != nil {
		t.Fatal(err)
	}

	for name, tt := range map[string]struct{ ciphertext, clientPremaster []byte }{
		"unknown plaintext": {encrypt(newPremaster()), secret},
		"wrong version":     {encrypt(flipBitInByte(secret, 0)), flipBitInByte(secret, 0)},
		"off the curve":     {flipBitInByte(encrypt(secret), 10), secret},
		"wrong digest":      {flipBitInByte(encrypt(secret), 70), secret},
	} {
		if err := handshakeWithPremaster(t, tt.ciphertext, tt.clientPremaster); err != alertBadRecordMAC {
			t.Errorf("%s: the client sees %v, want %v", name, err, alertBadRecordMAC)
		}
	}
}

// DER drops the leading zeros of the coordinates of an SM2 ciphertext's point, and parsing restores
// them.
func TestCiphertextWithShortCoordinates(t *testing.T) {
	want := bytes.Repeat([]byte{0x84}, sm2sig.CiphertextOverhead+secretSize)
	want[0] = 4 // an uncompressed point
	want[1] = 0 // the first two bytes of x
	want[2] = 0
	want[33] = 0 // the first byte of y
	if got, err := parseCiphertext(marshalCiphertext(want)); !bytes.Equal(got, want) {
		t.Errorf("round trip = %x, %v; want %x", got, err, want)
	}
}

func TestHandshakeWithSilentPeerTimesOutOrIsCanceled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		clientCfg, serverCfg := newMutualAuthConfigs()
		a, _ := net.Pipe()
		if _, err := Server(a, serverCfg).Read(make([]byte, 1)); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("Read() = %v, want a timeout", err)
		}

		a, _ = net.Pipe()
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, cancel)
		if err := Client(a, clientCfg).HandshakeContext(ctx); !errors.Is(err, context.Canceled) {
			t.Errorf("HandshakeContext() = %v, want it canceled", err)
		}
	})
}

// No fixed input can complete a handshake, because the other side's random value is new each time.
func FuzzHandshake(f *testing.F) {
	for _, suite := range bothSuites {
		var fromClient, fromServer []byte
		a, b := newSocketPair(f)
		a.onWrite = func(b []byte) []byte {
			fromClient = append(fromClient, b...)
			return b
		}

		b.onWrite = func(b []byte) []byte {
			fromServer = append(fromServer, b...)
			return b
		}

		clientCfg, serverCfg := newMutualAuthConfigs(suite)
		mustHandshake(f, Client(a, clientCfg), Server(b, serverCfg))
		f.Add(false, fromClient)
		f.Add(true, fromServer)
	}

	f.Fuzz(func(t *testing.T, toClient bool, input []byte) {
		// Each fuzzing process has its own CA, so any CA must do.
		config := &Config{
			Identity:   always(serverIdentity),
			ClientAuth: OptionalClientCert,
			VerifyPeer: func(*Peer) error { return nil },
		}
		c := Server(scriptedPeer{input: bytes.NewReader(input)}, config)
		c.isClient = toClient
		if c.Handshake() == nil {
			t.Error("a replayed handshake succeeded")
		}
	})
}

func FuzzMessages(f *testing.F) {
	f.Add(append(marshalClientHello(make([]byte, randomSize), bothSuites), 0, 5, 0xff, 1, 0, 1, 0))
	f.Add(marshalServerHello(make([]byte, randomSize), GCM))
	f.Add(marshalCertificates(clientIdentity))
	f.Add(marshalCertificateRequest(NewCAPool([]*certs.Certificate{rootCA.cert})))
	f.Add(marshalCiphertext(must(rootCA.key.Public().Encrypt(newPremaster(), sm2sig.C1C3C2))))
	f.Fuzz(func(t *testing.T, input []byte) {
		parseClientHello(input)
		parseServerHello(input)
		parseCertificates(input)
		checkCertificateRequest(input)
		if c, err := parseCiphertext(input); err == nil && !bytes.Equal(marshalCiphertext(c), input) {
			t.Error("a ciphertext has two encodings")
		}
	})
}
