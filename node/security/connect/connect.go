// Package connect creates clients of a node's API for Hutong's own programs.
//
// Package client is the public API and does not implement TLCP (GB/T 38636), the Chinese counterpart of
// TLS. This package adds the transport: it trusts the CA certificates in a given file, speaks TLCP if
// those are SM2 certificates, and can present a client certificate. It reads only the files that the
// caller names, and no environment variable. It is not part of the public API.
package connect

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/security/signedfile"
	"github.com/hutong-project/hutong/node/security/tlcp"
	"github.com/hutong-project/hutong/node/security/tlcpcert"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

// Config says whom a client trusts and how it identifies itself. All fields are optional.
type Config struct {
	// CAFile is a PEM file with the only certificates to trust. Empty selects the system's CAs. A
	// file with only SM2 certificates selects TLCP.
	CAFile string
	// CA is the content of such a file. It applies if CAFile is empty.
	CA []byte
	// Certificate is the client's TLCP certificate pair. The keys lie beside it: see tlcpcert.Beside.
	Certificate string
	// Protector opens those keys. It is called for each key that is loaded, and never otherwise, so
	// it may prompt.
	Protector func() (keyfile.Protector, error)
	// Verifier checks CAFile at each reading.
	Verifier *signedfile.Verifier
	// Region and Discover are those of client.Config.
	Region   string
	Discover []string
	// Dial opens the connections.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
}

// Open returns a client of addresses, as client.New reads them. It fails if one is malformed or a
// file is unusable, and opens no connection.
func Open(addresses string, cfg Config) (*client.Client, error) {
	transport := client.NewTransport()
	if cfg.Dial != nil {
		transport.DialContext = cfg.Dial
	}

	c, err := client.New(addresses, client.Config{
		HTTP:     &http.Client{Transport: transport},
		Region:   cfg.Region,
		Discover: cfg.Discover,
	})
	if err != nil {
		return nil, err
	}

	u, _ := url.Parse(c.BaseURL()) // New has checked it
	if err := cfg.secure(transport, u); err != nil {
		return nil, err
	}

	return c, nil
}

// Transport returns a transport for the address base, with the protection that Open gives a client.
// It fails like Open.
func Transport(base string, cfg Config) (*http.Transport, error) {
	u, err := url.Parse(base)
	if err != nil {
		return nil, err
	}

	transport := client.NewTransport()
	if cfg.Dial != nil {
		transport.DialContext = cfg.Dial
	}

	return transport, cfg.secure(transport, u)
}

// secure sets up TLS or TLCP for an address.
func (cfg Config) secure(transport *http.Transport, u *url.URL) error {
	config, err := cfg.tlcpFor(u)
	switch {
	case err != nil:
	case config != nil:
		useTLCP(transport, config)
	case (cfg.CAFile != "" || len(cfg.CA) > 0) && u.Scheme == "https":
		transport.TLSClientConfig, err = cfg.tls()
	}

	return err
}

// TLCP returns a client that speaks only TLCP to the https address base. It fails if the address is
// malformed.
func TLCP(base string, config *tlcp.Config) (*client.Client, error) {
	transport := client.NewTransport()
	useTLCP(transport, config)
	return client.New(base, client.Config{HTTP: &http.Client{Transport: transport}})
}

func useTLCP(t *http.Transport, config *tlcp.Config) {
	tlcp.ConfigureTransport(t, config)
	t.IdleConnTimeout = api.TLCPIdleTimeout - time.Minute // no request races with the node's close
}

func (cfg Config) tls() (*tls.Config, error) {
	text := cfg.CA
	if cfg.CAFile != "" {
		var err error
		if text, err = os.ReadFile(cfg.CAFile); err == nil {
			err = cfg.Verifier.CheckCovered(cfg.CAFile, text)
		}

		if err != nil {
			return nil, fmt.Errorf("reading the trusted certificates: %w", err)
		}
	}

	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(text) {
		return nil, fmt.Errorf("%s has no PEM certificate that HTTPS can use", cmp.Or(cfg.CAFile, "hutong.profile"))
	}

	return &tls.Config{RootCAs: roots}, nil
}

// tlcpFor returns the TLCP settings for an address if all certificates in CAFile have SM2 keys, and
// otherwise nil. An http address on this machine, such as api.monitor, stays plain.
func (cfg Config) tlcpFor(u *url.URL) (*tlcp.Config, error) {
	if u.Scheme == "http" && (u.Hostname() == "localhost" || net.ParseIP(u.Hostname()).IsLoopback()) {
		return nil, nil
	}

	trusted, err := tlcpcert.ParseTrusted(cfg.CA)
	if cfg.CAFile != "" {
		trusted, err = tlcpcert.ReadTrusted(cfg.CAFile)
	}

	if err != nil ||
		len(trusted.Roots) == 0 ||
		slices.ContainsFunc(trusted.Roots, func(c *certs.Certificate) bool { return c.SM2Key() == nil }) {
		if cfg.Certificate != "" {
			return nil, errors.New(
				"a TLCP client certificate needs a readable file with only SM2 CAs in --cacert or HUTONG_CACERT",
			)
		}

		return nil, nil // crypto/x509 reads the file by its own rules
	}

	files, err := tlcpcert.Open(tlcpcert.Config{
		Paths:   tlcpcert.Beside(cfg.Certificate, cfg.CAFile),
		Trusted: trusted,
		LoadKey: cfg.loadKey,
		Signed:  cfg.Verifier,
	})
	if err != nil {
		return nil, err
	}

	return files.ClientConfig(), files.CheckValidity()
}

func (cfg Config) loadKey(path string) (_ *sm2sig.PrivateKey, err error) {
	var protector keyfile.Protector
	if cfg.Protector != nil {
		if protector, err = cfg.Protector(); err != nil {
			return nil, err
		}
	}

	return keyfile.LoadSM2(path, protector)
}
