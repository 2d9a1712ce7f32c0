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

func TestClientCertificates(t *testing.T) {
	for _, suite := range bothSuites {
		for _, policy := range []ClientAuth{NoClientCert, OptionalClientCert, RequireClientCert} {
			for _, id := range []*Identity{nil, clientID} {
				a, b := sockets(t)
				cc, sc := configs(suite)
				cc.Identity = always(id)
				sc.ClientAuth = policy
				client := Client(a, cc)
				server := Server(b, sc)
				if id == nil && policy == RequireClientCert {
					if c, s := shake(client, server); c == nil || !errors.Is(s, errNoClientCertificate) {
						t.Errorf("anonymous client: client %v, server %v", c, s)
					}

					continue
				}

				mustShake(t, client, server)
				got := server.State()
				if got.Suite != suite || (got.Peer != nil) != (id != nil && policy != NoClientCert) {
					t.Errorf("%v, policy %d, certificate %t: State() = %v", suite, policy, id != nil, got)
				}

				echo(t, client, server)
			}
		}
	}
}

// Each case runs as a server and as a client whose certificates are optional.
func TestPeerCertificates(t *testing.T) {
	good := root.identity("server")
	impostor := keyPair{}.issue("root", smx509.KeyUsageCertSign).identity("server")
	sub := root.issue("sub", smx509.KeyUsageCertSign)
	with := func(change func(*Identity)) *Identity {
		id := *good
		change(&id)
		return &id
	}

	below := func(ca keyPair) *Identity {
		id := ca.identity("server")
		id.Chain = []*certs.Certificate{ca.cert}
		return id
	}

	oldOrder := below(sub)
	oldOrder.EncryptCert, oldOrder.Chain[0] = oldOrder.Chain[0], oldOrder.EncryptCert
	forMail := func(c *smx509.Certificate) { c.ExtKeyUsage = []smx509.ExtKeyUsage{smx509.ExtKeyUsageEmailProtection} }
	for name, tt := range map[string]struct {
		id   *Identity
		want string
	}{
		"intermediate CA":    {below(sub), ""},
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
			with(func(id *Identity) { id.EncryptCert = root.cert }),
			"requires both a signing certificate and an encryption",
		},
		"one twice":         {with(func(id *Identity) { id.EncryptCert = id.SignCert }), "not for encryption"},
		"two subjects":      {with(func(id *Identity) { id.EncryptCert = clientID.EncryptCert }), "different owners"},
		"forged encryption": {with(func(id *Identity) { id.EncryptCert = impostor.EncryptCert }), "no path"},
		"forged signing": {with(func(id *Identity) {
			id.SignCert = impostor.SignCert
			id.SignKey = impostor.SignKey
		}), "no path"},
		"without the key": {
			with(func(id *Identity) { id.SignKey = impostor.SignKey }),
			"signature of the TLCP handshake",
		},
		"too many": {
			with(func(id *Identity) { id.Chain = slices.Repeat([]*certs.Certificate{sub.cert}, 6) }),
			"too large",
		},
		"its own root":     {below(keyPair{}.issue("other", smx509.KeyUsageCertSign)), "no path"},
		"issued by a leaf": {below(keyPair{clientID.SignCert, clientID.SignKey}), "no path"},
		"expired": {
			root.identity("server", func(c *smx509.Certificate) { c.NotAfter = time.Unix(1e9, 0) }),
			"not in force",
		},
		"for mail":    {root.identity("server", forMail), "extended key usage"},
		"CA for mail": {below(root.issue("sub", smx509.KeyUsageCertSign, forMail)), "extended key usage"},
		"one key": {with(func(id *Identity) {
			id.EncryptCert = root.certify("server", smx509.KeyUsageKeyEncipherment, id.SignKey.CryptoSigner().Public())
		}), "same key"},
	} {
		check := func(judge *Conn, err error) {
			if (err == nil) != (tt.want == "") ||
				(err != nil && (!strings.Contains(err.Error(), tt.want) || judge.State().Peer != nil)) {
				t.Errorf("%s, judged by the client %t: Handshake() = %v, want %q", name, judge.isClient, err, tt.want)
			}
		}

		a, b := sockets(t)
		cc, sc := configs()
		cc.Identity = always(tt.id)
		sc.ClientAuth = OptionalClientCert
		server := Server(b, sc)
		_, err := shake(Client(a, cc), server)
		check(server, err)
		if tt.id == oldOrder { // this package's server cannot send that order
			continue
		}

		a, b = sockets(t)
		cc, sc = configs()
		sc.Identity = always(tt.id)
		client := Client(a, cc)
		err, _ = shake(client, Server(b, sc))
		check(client, err)
	}
}

func TestConfigDecides(t *testing.T) {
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
		a, b := sockets(t)
		cc, sc := configs()
		change(cc, sc)
		err, _ := shake(Client(a, cc), Server(b, sc))
		if (err == nil) != (want == "") || (err != nil && !strings.Contains(err.Error(), want)) {
			t.Errorf("Handshake() = %v, want %q", err, want)
		}
	}
}

func plainRecord(kind byte, body ...byte) []byte {
	return append([]byte{kind, 1, 1}, vector16(body)...)
}

func message(kind byte, body []byte) []byte {
	return plainRecord(recordHandshake, append([]byte{kind}, vector24(body)...)...)
}

// A script is a peer that sends fixed bytes and ignores the answers.
type script struct {
	net.Conn
	input *bytes.Reader
}

func (s script) Read(b []byte) (int, error)     { return s.input.Read(b) }
func (script) Write(b []byte) (int, error)      { return len(b), nil }
func (script) Close() error                     { return nil }
func (script) SetWriteDeadline(time.Time) error { return nil }

func play(toClient bool, input []byte) error {
	cc, sc := configs()
	if toClient {
		return Client(script{input: bytes.NewReader(input)}, cc).Handshake()
	}

	return Server(script{input: bytes.NewReader(input)}, sc).Handshake()
}

func TestBadMessages(t *testing.T) {
	random := make([]byte, randomSize)
	hello := message(typeClientHello, marshalClientHello(random, bothSuites))
	answer := message(typeServerHello, marshalServerHello(random, GCM))
	one := message(typeCertificate, vector24(vector24(serverID.SignCert.Raw)))
	two := message(typeCertificate, marshalCertificates(serverID))
	exchange := message(
		typeClientKeyExchange,
		vector16(marshalCiphertext(must(serverID.EncryptKey.Public().Encrypt(newPremaster(), sm2sig.C1C3C2)))),
	)
	change := plainRecord(recordChangeCipherSpec, 1)
	for name, tt := range map[string]struct {
		toClient bool
		input    []byte
		want     error
	}{
		"HTTP": {false, []byte("GET / HTTP/1.1\r\n"), ErrNotTLCP},
		"foreign suites offered": {
			false,
			message(typeClientHello, marshalClientHello(random, []Suite{0xc02f, 0xe011, 0xe019})),
			errNoCommonSuite,
		},
		"foreign suite chosen": {
			true,
			message(typeServerHello, marshalServerHello(random, 0xc02f)),
			errNoCommonSuite,
		},
		"client with one certificate": {false, slices.Concat(hello, one), errIncompletePair},
		"server with one certificate": {true, slices.Concat(answer, one), errIncompletePair},
		"server with none": {
			true,
			slices.Concat(answer, message(typeCertificate, vector24(nil))),
			errIncompletePair,
		},
		"no Certificate":       {false, slices.Concat(hello, exchange), errUnexpectedMessage},
		"no CertificateVerify": {false, slices.Concat(hello, two, exchange, change), errUnexpectedMessage},
		"no ServerKeyExchange": {
			true,
			slices.Concat(answer, two, message(typeServerHelloDone, nil)),
			errUnexpectedMessage,
		},
		"early ChangeCipherSpec": {true, slices.Concat(answer, change), errUnexpectedMessage},
		"early data": {
			false,
			slices.Concat(hello, plainRecord(recordApplicationData, 1)),
			errUnexpectedMessage,
		},
		"trailing byte": {
			false,
			message(typeClientHello, append(marshalClientHello(random, bothSuites), 0)),
			errMalformed,
		},
		"huge message": {false, plainRecord(recordHandshake, typeClientHello, 1, 0, 0), errTooLarge},
		"huge record":  {false, []byte{recordHandshake, 1, 1, 0xff, 0xff}, errTooLarge},
		"empty record": {false, plainRecord(recordHandshake), errUnexpectedMessage},
		"endless warnings": {
			false,
			bytes.Repeat(plainRecord(recordAlert, alertLevelWarning, 90), 100),
			errUnexpectedMessage,
		},
	} {
		if err := play(tt.toClient, tt.input); !errors.Is(err, tt.want) {
			t.Errorf("%s: Handshake() = %v, want %v", name, err, tt.want)
		}
	}
}

func TestTLSIsRefused(t *testing.T) {
	a, b := sockets(t)
	_, sc := configs()
	c, s := shake(tls.Client(a, &tls.Config{ServerName: "server"}), Server(b, sc))
	if c == nil || !errors.Is(s, ErrNotTLCP) {
		t.Errorf("handshake: client %v, server %v", c, s)
	}
}

func TestDowngradeIsNoticed(t *testing.T) {
	a, b := sockets(t)
	cc, sc := configs()
	sc.ClientAuth = NoClientCert
	a.change = func(b []byte) []byte { return bytes.Replace(b, []byte{0, 4, 0xe0, 0x53}, []byte{0, 4, 0xe0, 0x13}, 1) }
	if c, s := shake(Client(a, cc), Server(b, sc)); c == nil || !errors.Is(s, errFinishedMismatch) {
		t.Errorf("handshake: client %v, server %v", c, s)
	}
}

func TestMessagesInRecordsOfOneByte(t *testing.T) {
	cut := func(flight []byte) (out []byte) {
		for len(flight) > 0 && flight[0] == recordHandshake {
			end := recordHeaderSize + int(flight[3])<<8 + int(flight[4])
			for _, b := range flight[recordHeaderSize:end] {
				out = append(out, plainRecord(recordHandshake, b)...)
			}

			flight = flight[end:]
		}

		return append(out, flight...)
	}

	a, b := sockets(t)
	a.change = cut
	b.change = cut
	cc, sc := configs()
	mustShake(t, Client(a, cc), Server(b, sc))
}

// exchange runs a client that sends ciphertext, derives its keys from premaster, and signs the
// messages as GmSSL does.
func exchange(t *testing.T, ciphertext, premaster []byte) error {
	a, b := sockets(t)
	cc, sc := configs()
	done := make(chan error)
	go func() { done <- Server(b, sc).Handshake() }()
	defer func() { <-done }()

	h := &handshake{Conn: Client(a, cc), identity: clientID, caPool: cc.Authorities()}
	steps := h.steps()
	steps[len(steps)-3] = func() error {
		h.queueMessage(typeCertificate, marshalCertificates(clientID))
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

func TestBadPremastersLookAlike(t *testing.T) {
	encrypt := func(b []byte) []byte { return must(serverID.EncryptKey.Public().Encrypt(b, sm2sig.C1C3C2)) }
	flip := func(b []byte, i int) []byte {
		b = bytes.Clone(b)
		b[i] ^= 1
		return b
	}

	secret := newPremaster()
	if err := exchange(t, encrypt(secret), secret); err != nil {
		t.Fatal(err)
	}

	for name, tt := range map[string][2][]byte{
		"unknown plaintext": {encrypt(newPremaster()), secret},
		"wrong version":     {encrypt(flip(secret, 0)), flip(secret, 0)},
		"off the curve":     {flip(encrypt(secret), 10), secret},
		"wrong digest":      {flip(encrypt(secret), 70), secret},
	} {
		if err := exchange(t, tt[0], tt[1]); err != alertBadRecordMAC {
			t.Errorf("%s: the client sees %v, want %v", name, err, alertBadRecordMAC)
		}
	}
}

func TestCiphertextWithShortCoordinates(t *testing.T) {
	want := bytes.Repeat([]byte{0x84}, sm2sig.CiphertextOverhead+secretSize)
	want[0] = 4
	want[1] = 0
	want[2] = 0
	want[33] = 0
	if got, err := parseCiphertext(marshalCiphertext(want)); !bytes.Equal(got, want) {
		t.Errorf("round trip = %x, %v; want %x", got, err, want)
	}
}

func TestSilentPeer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cc, sc := configs()
		a, _ := net.Pipe()
		if _, err := Server(a, sc).Read(make([]byte, 1)); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("Read() = %v, want a timeout", err)
		}

		a, _ = net.Pipe()
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, cancel)
		if err := Client(a, cc).HandshakeContext(ctx); !errors.Is(err, context.Canceled) {
			t.Errorf("HandshakeContext() = %v, want it canceled", err)
		}
	})
}

// No fixed input can complete a handshake, because the other side's random value is new each time.
func FuzzHandshake(f *testing.F) {
	for _, suite := range bothSuites {
		var fromClient, fromServer []byte
		a, b := sockets(f)
		a.change = func(b []byte) []byte {
			fromClient = append(fromClient, b...)
			return b
		}

		b.change = func(b []byte) []byte {
			fromServer = append(fromServer, b...)
			return b
		}

		cc, sc := configs(suite)
		mustShake(f, Client(a, cc), Server(b, sc))
		f.Add(false, fromClient)
		f.Add(true, fromServer)
	}

	f.Fuzz(func(t *testing.T, toClient bool, input []byte) {
		// Each fuzzing process has its own CA, so any CA must do.
		config := &Config{
			Identity:   always(serverID),
			ClientAuth: OptionalClientCert,
			VerifyPeer: func(*Peer) error { return nil },
		}
		c := Server(script{input: bytes.NewReader(input)}, config)
		c.isClient = toClient
		if c.Handshake() == nil {
			t.Error("a replayed handshake succeeded")
		}
	})
}

func FuzzMessages(f *testing.F) {
	f.Add(append(marshalClientHello(make([]byte, randomSize), bothSuites), 0, 5, 0xff, 1, 0, 1, 0))
	f.Add(marshalServerHello(make([]byte, randomSize), GCM))
	f.Add(marshalCertificates(clientID))
	f.Add(marshalCertificateRequest(NewCAPool([]*certs.Certificate{root.cert})))
	f.Add(marshalCiphertext(must(root.key.Public().Encrypt(newPremaster(), sm2sig.C1C3C2))))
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
