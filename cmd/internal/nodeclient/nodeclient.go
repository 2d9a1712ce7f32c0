// Package nodeclient gives a command the client that its environment describes: whom to trust, and which TLCP certificate to present.
//
// Its settings hold for the whole process, which is why only commands may import it. Its functions are safe for concurrent use.
package nodeclient

import (
	"os"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/security/connect"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
)

// The environment variables that supply the fields of a connect.Config.
const (
	CAVariable          = "HUTONG_CACERT"
	CertificateVariable = "HUTONG_TLCP_CERT"
	RegionVariable      = "HUTONG_REGION"
	DiscoverVariable    = "HUTONG_DISCOVER" // with commas
)

var guardSource atomic.Pointer[func() (keyfile.Guard, error)]

// SetGuard tells later clients of the process how to open the keys of CertificateVariable. They call source at most once, and only if
// they need the keys, so it may prompt.
func SetGuard(source func() (keyfile.Guard, error)) { guardSource.Store(new(sync.OnceValues(source))) }

// Config returns the current settings of the process.
func Config() connect.Config {
	cfg := connect.Config{CAFile: os.Getenv(CAVariable), Certificate: os.Getenv(CertificateVariable)}
	if source := guardSource.Load(); source != nil {
		cfg.Guard = *source
	}
	return cfg
}

// Open returns a client of one address or several, with the current settings. It fails like connect.Open.
func Open(addresses string) (*client.Client, error) {
	cfg := Config()
	cfg.Region, cfg.Discover = os.Getenv(RegionVariable), strings.Fields(strings.ReplaceAll(os.Getenv(DiscoverVariable), ",", " "))
	return connect.Open(addresses, cfg)
}
