//go:build integration

package addresses

import (
	"testing"

	"github.com/hutong-project/hutong/node/config"
)

func TestOwnURL(t *testing.T) {
	for _, c := range []struct {
		api                     config.API
		member, listening, want string
	}{
		{config.API{}, "127.0.0.1:7101", "127.0.0.1:8101", "http://127.0.0.1:8101"},
		{config.API{}, "10.0.0.1:7101", "127.0.0.1:8101", "http://127.0.0.1:8101"},
		{config.API{}, "127.0.0.1:7101", "10.0.0.1:8101", "http://10.0.0.1:8101"},
		{config.API{TLS: new(config.HTTPS)}, "n1.example:7101", "10.0.0.1:8101", "https://n1.example:8101"},
		{config.API{TLCP: new(config.TLCP)}, "[fd00::1]:7101", "[::]:8101", "https://[fd00::1]:8101"},
		{
			config.API{URL: "https://portal.example/hutong"},
			"10.0.0.1:7101",
			"[::]:8101",
			"https://portal.example/hutong",
		},
	} {
		cfg := &config.Config{
			Node:    "n1",
			API:     c.api,
			Cluster: config.Cluster{Members: []config.Member{{ID: "n1", Address: c.member}}},
		}
		if got := advertisedURL(cfg, c.listening); got != c.want {
			t.Errorf("advertisedURL(member %s, listening on %s) = %s, want %s", c.member, c.listening, got, c.want)
		}
	}
}
