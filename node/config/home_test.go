package config

import "testing"

func TestHomeURLNeedsHTTPSOrLoopback(t *testing.T) {
	for address, want := range map[string]bool{
		"https://node.example:8101":      true,
		"https://portal.example/hutong/": true,
		"http://127.0.0.1:8101":          true,
		"http://[::1]:1":                 true,
		"http://10.0.0.1:8101":           false,
		"http://localhost.example":       false,
		"https://a:b@node.example":       false,
		"node.example:8101":              false,
		"":                               false,
	} {
		if got := IsValidHomeURL(address); got != want {
			t.Errorf("IsValidHomeURL(%q) = %t, want %t", address, got, want)
		}
	}
}

func TestOwnTokenGoesOnlyHome(t *testing.T) {
	m := Mirror{Home: []string{"https://node.example/"}, TokenFile: "own"}
	for upstream, want := range map[string]string{
		"https://node.example":       "own",
		"http://node.example":        "",
		"https://node.example/cache": "",
		"https://mirror.example":     "",
	} {
		if got := m.TokenFileFor(upstream); got != want {
			t.Errorf("TokenFileFor(%q) = %q, want %q", upstream, got, want)
		}
	}
}
