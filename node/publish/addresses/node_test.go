//go:build integration

package addresses

import (
	"testing"

	"github.com/hutong-project/hutong/node/config"
)

func TestAdvertisedURL(t *testing.T) {
	for _, c := range []struct {
		api                     config.API
		member, listening, want string
	}{
		{api: config.API{}, member: "127.0.0.1:7101", listening: "127.0.0.1:8101", want: "http://127.0.0.1:8101"},
		{api: config.API{}, member: "10.0.0.1:7101", listening: "127.0.0.1:8101", want: "http://127.0.0.1:8101"},
		{api: config.API{}, member: "127.0.0.1:7101", listening: "10.0.0.1:8101", want: "http://10.0.0.1:8101"},
		{
			api:       config.API{TLS: new(config.HTTPS)},
			member:    "n1.example:7101",
			listening: "10.0.0.1:8101",
			want:      "https://n1.example:8101",
		},
		{
			api:       config.API{TLCP: new(config.TLCP)},
			member:    "[fd00::1]:7101",
			listening: "[::]:8101",
			want:      "https://[fd00::1]:8101",
		},
		{
			api:       config.API{URL: "https://portal.example/hutong"},
			member:    "10.0.0.1:7101",
			listening: "[::]:8101",
			want:      "https://portal.example/hutong",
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
