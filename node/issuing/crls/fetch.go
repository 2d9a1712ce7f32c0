package crls

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/encoding/crladdress"
)

// Limits of one fetch.
const (
	fetchTimeout = time.Minute               // from the DNS lookup to the last byte
	maxBytes     = certs.MaxCRLSize + 64<<10 // with room for LDAP's envelope
)

// A found is a CRL that a server has sent. Its signature is not verified yet.
type found struct {
	crl   *certs.CRL
	entry string // in LDAP
	ofCAs bool   // from authorityRevocationList
}

// A fetcher downloads CRLs. It is safe for concurrent use.
type fetcher struct {
	restrictedDialer restrictedDialer
	client           *http.Client
	timeout          time.Duration
	large            chan struct{} // held while a large LDAP response is decoded
}

func newFetcher(g restrictedDialer, timeout time.Duration) *fetcher {
	return &fetcher{restrictedDialer: g, client: g.Client(), timeout: timeout, large: make(chan struct{}, 1)}
}

// fetch returns at least one CRL, or an error. It tries an HTTP address in LDAP's syntax with both
// protocols.
func (f *fetcher) fetch(ctx context.Context, a crladdress.Address) ([]found, error) {
	if a.URL == "" {
		return f.within(ctx, a, f.search)
	}

	all, err := f.within(ctx, a, f.get)
	if err == nil || !a.LDAP {
		return all, err
	}

	all, ldapErr := f.within(ctx, a, f.search)
	if ldapErr != nil {
		return nil, fmt.Errorf("over LDAP: %w; over HTTP: %w", ldapErr, err)
	}

	return all, nil
}

func (f *fetcher) within(
	ctx context.Context,
	a crladdress.Address,
	fetch func(context.Context, crladdress.Address) ([]found, error),
) ([]found, error) {
	ctx, cancel := context.WithTimeout(ctx, f.timeout)
	defer cancel()

	all, err := fetch(ctx, a)
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return nil, fmt.Errorf("the server sent no complete response within %s", f.timeout)
	}

	return all, err
}

func (f *fetcher) get(ctx context.Context, a crladdress.Address) ([]found, error) {
	raw, err := download(ctx, f.client, a.URL, "application/pkix-crl, */*;q=0.5", maxBytes)
	if err != nil {
		return nil, err
	}

	var h crlCollector
	h.add(found{}, raw)
	return h.result()
}

// A crlCollector collects the CRLs of one response.
type crlCollector struct {
	all      []found
	firstErr error
}

// add parses a CRL in DER, PEM or base64.
func (h *crlCollector) add(f found, raw []byte) {
	der, err := certs.CRLFromFile(raw)
	if err == nil {
		f.crl, err = certs.ParseCRL(der)
	}

	if err == nil {
		h.all = append(h.all, f)
	} else if h.firstErr == nil {
		h.firstErr = err
	}
}

var errNoCRL = errors.New("the entry has no CRL")

func (h *crlCollector) result() ([]found, error) {
	switch {
	case len(h.all) > 0:
		return h.all, nil
	case h.firstErr != nil:
		return nil, h.firstErr
	}

	return nil, errNoCRL
}
