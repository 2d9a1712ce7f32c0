package doctor

import (
	"fmt"
	"net"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/tasks"
)

// checkProtections warns about protections that `hutong province init` provides but this node does
// not have.
func (r *Report) checkProtections(cfg *config.Config) {
	host, _, _ := net.SplitHostPort(cfg.API.Listen)
	if cfg.API.TLS == nil && cfg.API.TLCP == nil && len(cfg.API.TrustedProxies) == 0 {
		r.checkPlainHTTP(host)
	}

	if cfg.Mirror != nil { // a mirror keeps only public data unless it was given keys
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
			"this node has no encryption key, so it cannot query other provinces or respond to their queries",
		},
	} {
		if !key.present {
			r.addFinding(tasks.LevelWarning, string(key.kind)+"-key", key.symptom, advice{
				tasks.WhoOperator,
				fmt.Sprintf("Run `hutong node install` again. If the bundle has no such key, first run `hutong province key rotate %s`.",
					key.kind),
			})
		}
	}
}

// checkPlainHTTP warns unless host, on which a node speaks plain HTTP, is loopback.
func (r *Report) checkPlainHTTP(host string) {
	if host != "localhost" && !net.ParseIP(host).IsLoopback() {
		r.addFinding(tasks.LevelWarning, "plain-http", "tokens and credentials reach this node unencrypted",
			advice{
				tasks.WhoOperator,
				"Run `hutong province set plain-http --off` and install the new bundles, or publish an HTTPS front end in api.trustedProxies.",
			})
	}
}
