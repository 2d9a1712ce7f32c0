package statuslists

import (
	"context"
	"crypto/x509"
	"net/http"
	"net/netip"
	"time"

	"github.com/hutong-project/hutong/node/status/download"
	"github.com/hutong-project/hutong/trust/status/tokenstatus"
)

const fetchTimeout = 30 * time.Second // from the DNS lookup to the last byte

func newClient(allow []netip.Prefix, roots *x509.CertPool) *http.Client {
	return download.Guard{Allow: allow, Setting: "statusLists.allow"}.Client(roots)
}

// fetch downloads at most tokenstatus.MaxSize bytes from an https address.
func fetch(ctx context.Context, client *http.Client, address string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	return download.Get(ctx, client, address, tokenstatus.TypeJWT+", "+tokenstatus.TypeCWT+";q=0.9", tokenstatus.MaxSize)
}
