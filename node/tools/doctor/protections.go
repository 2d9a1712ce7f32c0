package doctor

import (
	"fmt"
	"net"

	"github.com/hutong-project/hutong/node/config"
)

// protections warns of what `hutong province init` provides and this node lacks.
func (r *Report) protections(cfg *config.Config) {
	host, _, _ := net.SplitHostPort(cfg.API.Listen)
	if cfg.API.TLS == nil && cfg.API.TLCP == nil && len(cfg.API.TrustedProxies) == 0 {
		r.plainHTTP(host)
	}

	if cfg.Mirror != nil { // it keeps only public data unless it was given keys
		return
	}

	for _, key := range []struct {
		kind    config.KeyKind
		present bool
		symptom string
	}{
		{
			config.StorageKey,
			len(cfg.Keys.StorageFiles) > 0,
			"this node has no storage key, so its data and its backups are not encrypted",
		},
		{config.AuditKey, cfg.Keys.AuditFile != "", "this node has no audit key, so it keeps no audit log"},
		{
			config.EncryptionKey,
			len(cfg.Keys.EncryptionFiles) > 0,
			"this node has no encryption key, so it can neither ask nor answer other provinces",
		},
	} {
		if !key.present {
			r.add(Warning, string(key.kind)+"-key", key.symptom, advice{
				operator,
				fmt.Sprintf(
					"Repeat `hutong node install`. If the bundle has no such key, first run `hutong province key rotate %s`.",
					key.kind,
				),
			})
		}
	}
}

// plainHTTP warns unless host, on which a node speaks plain HTTP, is loopback.
func (r *Report) plainHTTP(host string) {
	if host != "localhost" && !net.ParseIP(host).IsLoopback() {
		r.add(Warning, "plain-http", "tokens and credentials reach this node unencrypted",
			advice{
				operator,
				"Run `hutong province set plain-http --off` and install the new bundles, or publish an HTTPS front end in api.trustedProxies.",
			})
	}
}
