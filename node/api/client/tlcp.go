package client

import (
	"errors"
	"net"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/keyfile"
	"github.com/hutong-project/hutong/node/signedfile"
	"github.com/hutong-project/hutong/node/tlcp"
	"github.com/hutong-project/hutong/node/tlcpcert"
	"github.com/hutong-project/hutong/trust/certs"
	"github.com/hutong-project/hutong/trust/sm2sig"
)

// CertificateVariable is the environment variable that names a client's TLCP certificate pair. The keys lie beside it: see
// tlcpcert.Beside.
const CertificateVariable = "HUTONG_TLCP_CERT"

var guardSource atomic.Pointer[func() (keyfile.Guard, error)]

// SetGuard tells all clients of the process how to open the keys of CertificateVariable. They call source at most once, and only if
// they need the keys, so it may prompt.
func SetGuard(source func() (keyfile.Guard, error)) { guardSource.Store(new(sync.OnceValues(source))) }

var verifier atomic.Pointer[signedfile.Verifier]

// SetVerifier makes later clients of the process check their CA file with v at each reading.
func SetVerifier(v *signedfile.Verifier) { verifier.Store(v) }

func loadKey(path string) (_ *sm2sig.PrivateKey, err error) {
	var guard keyfile.Guard
	if source := guardSource.Load(); source != nil {
		if guard, err = (*source)(); err != nil {
			return nil, err
		}
	}
	return keyfile.LoadSM2(path, guard)
}

// NewTLCP returns a client that speaks only TLCP to the https address base. It ignores the environment.
func NewTLCP(base string, config *tlcp.Config) (*Client, error) {
	c, _, err := newPlain(base)
	if err == nil {
		useTLCP(c.transport, config)
	}
	return c, err
}

func useTLCP(t *http.Transport, config *tlcp.Config) {
	tlcp.ConfigureTransport(t, config)
	t.IdleConnTimeout = api.TLCPIdleTimeout - time.Minute // no request races with the node's close
}

// tlcpFor returns the TLCP settings for an address if all certificates in caFile have SM2 keys, and otherwise nil. An http address on
// this machine, such as api.monitor, stays plain.
func tlcpFor(u *url.URL, caFile, pair string) (*tlcp.Config, error) {
	if u.Scheme == "http" && (u.Hostname() == "localhost" || net.ParseIP(u.Hostname()).IsLoopback()) {
		return nil, nil
	}
	roots, err := tlcpcert.Read(caFile)
	if err != nil || slices.ContainsFunc(roots, func(c *certs.Certificate) bool { return c.SM2Key() == nil }) {
		if pair != "" {
			return nil, errors.New("a TLCP client certificate needs a readable file with only SM2 CAs in --cacert or HUTONG_CACERT")
		}
		return nil, nil // crypto/x509 reads the file by its own rules
	}
	files, err := tlcpcert.Open(tlcpcert.Config{Paths: tlcpcert.Beside(pair, caFile), LoadKey: loadKey, Signed: verifier.Load()})
	if err != nil {
		return nil, err
	}
	return files.ClientConfig(), files.CheckValidity()
}
