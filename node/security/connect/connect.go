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
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/base/userfile"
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
	// CAPEM is the content of such a file. It applies if CAFile is empty.
	CAPEM []byte
	// CertificateFile holds the client's TLCP certificate pair. The key files are next to it: see
	// tlcpcert.PathsFor.
	CertificateFile string
	// Protector opens those keys. It is called for each key that is loaded, and never otherwise, so
	// it may prompt.
	Protector func() (keyfile.Protector, error)
	// FileVerifier checks CAFile each time it is read.
	FileVerifier *signedfile.Verifier
	// Region and Discover have the same meaning as in client.Config.
	Region   string
	Discover []string
	// Dial opens the connections.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
}

// NewClient returns a client for addresses, which are in the format that client.New accepts. It
// fails if an address is malformed or a file is unusable. It does not open a connection.
func NewClient(addresses string, cfg Config) (*client.Client, error) {
	transport := client.NewTransport()
	if cfg.Dial != nil {
		transport.DialContext = cfg.Dial
	}

	c, err := client.New(addresses, client.Config{
		HTTP:               &http.Client{Transport: transport},
		Region:             cfg.Region,
		DiscoveryAllowlist: cfg.Discover,
	})
	if err != nil {
		return nil, err
	}

	u, _ := url.Parse(c.BaseURL()) // client.New has checked it
	if err := cfg.configureTransport(transport, u); err != nil {
		return nil, err
	}

	return c, nil
}

// NewTransport returns a transport for baseURL, with the same TLS or TLCP settings and the same
// errors as NewClient.
func NewTransport(baseURL string, cfg Config) (*http.Transport, error) {
	u, err := url.Parse(baseURL)
	if err != nil {
		return nil, err
	}

	transport := client.NewTransport()
	if cfg.Dial != nil {
		transport.DialContext = cfg.Dial
	}

	return transport, cfg.configureTransport(transport, u)
}

// configureTransport sets up TLS or TLCP for an address.
func (cfg Config) configureTransport(transport *http.Transport, u *url.URL) error {
	tlcpConfig, err := cfg.tlcpConfigFor(u)
	switch {
	case err != nil:
	case tlcpConfig != nil:
		useTLCP(transport, tlcpConfig)
	case (cfg.CAFile != "" || len(cfg.CAPEM) > 0) && u.Scheme == "https":
		transport.TLSClientConfig, err = cfg.tlsConfig()
	}

	return err
}

// NewTLCPClient returns a client that speaks only TLCP to the https address baseURL. It fails if
// the address is malformed.
func NewTLCPClient(baseURL string, config *tlcp.Config) (*client.Client, error) {
	transport := client.NewTransport()
	useTLCP(transport, config)
	return client.New(baseURL, client.Config{HTTP: &http.Client{Transport: transport}})
}

func useTLCP(t *http.Transport, config *tlcp.Config) {
	tlcp.ConfigureTransport(t, config)
	// So that no request races with the node closing the connection.
	t.IdleConnTimeout = api.TLCPIdleTimeout - time.Minute
}

func (cfg Config) tlsConfig() (*tls.Config, error) {
	caPEM := cfg.CAPEM
	if cfg.CAFile != "" {
		var err error
		caPEM, err = userfile.Read(cfg.CAFile, userfile.MaxSmallBytes)
		if err != nil {
			return nil, fmt.Errorf("reading the trusted certificates: %w", err)
		}

		if err := cfg.FileVerifier.CheckCoveredFile(cfg.CAFile, caPEM); err != nil {
			return nil, fmt.Errorf("reading the trusted certificates: %w", err)
		}
	}

	roots, ok := userfile.ParseRoots(caPEM)
	if !ok {
		return nil, fmt.Errorf("%s has no PEM certificate that HTTPS can use", cmp.Or(cfg.CAFile, "hutong.profile"))
	}

	return &tls.Config{RootCAs: roots}, nil
}

// tlcpConfigFor returns the TLCP settings for an address if all certificates in CAFile have SM2
// keys, and otherwise nil. An http address on this machine, such as api.monitor, stays unencrypted.
func (cfg Config) tlcpConfigFor(u *url.URL) (*tlcp.Config, error) {
	if u.Scheme == "http" && (u.Hostname() == "localhost" || net.ParseIP(u.Hostname()).IsLoopback()) {
		return nil, nil
	}

	trustedCAs, err := tlcpcert.ParseTrustStore(cfg.CAPEM)
	if cfg.CAFile != "" {
		trustedCAs, err = tlcpcert.ReadTrustStore(cfg.CAFile)
	}

	if err != nil ||
		len(trustedCAs.Roots) == 0 ||
		slices.ContainsFunc(trustedCAs.Roots, func(c *certs.Certificate) bool { return c.SM2Key() == nil }) {
		if cfg.CertificateFile != "" {
			return nil, errors.New("a TLCP client certificate requires --cacert or HUTONG_CACERT to name a readable file that contains only SM2 CAs")
		}

		return nil, nil // crypto/x509 reads the file by its own rules
	}

	files, err := tlcpcert.Open(tlcpcert.Config{
		Paths:        tlcpcert.PathsFor(cfg.CertificateFile, cfg.CAFile),
		TrustStore:   trustedCAs,
		LoadKey:      cfg.loadKey,
		FileVerifier: cfg.FileVerifier,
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
