package config

import (
	"strings"
	"testing"
)

func TestCheckHTTPOverTLCP(t *testing.T) {
	for key, change := range map[string]func(*Config){
		"api.tlcp: TLCP is never":               func(c *Config) { c.API.TLS = &HTTPS{} },
		"api.tlcp: want":                        func(c *Config) { c.API.TLCP = &TLCP{CA: "ca"} },
		"api.console:":                          func(c *Config) { c.API.Console.TLCP = nil },
		"api.console: want":                     func(c *Config) { c.API.TLCP = nil },
		"api.console.listen:":                   func(c *Config) { c.API.Console.Listen = c.API.Listen },
		"api.console.requireClientCertificate:": func(c *Config) { c.API.RequireClientCertificate = true },
		"api.console.tlcp.ca:":                  func(c *Config) { c.API.Console.RequireClientCertificate, c.API.Console.TLCP.CA = true, "" },
		"api.tlcp.ca:":                          func(c *Config) { c.API = API{RequireClientCertificate: true} },
		"api.monitor:":                          func(c *Config) { c.API.Monitor = "0.0.0.0:8102" },
		"stores[0].address:":                    func(c *Config) { c.Stores[0].Address = "http://127.0.0.1" },
		"stores[0].tlcp: TLCP is never":         func(c *Config) { c.Stores[0].CA = "ca" },
		"stores[0].tlcp: want":                  func(c *Config) { c.Stores[0].TLCP.SignKey = "" },
		"stores[0].tlcp.ca:":                    func(c *Config) { c.Stores[0].TLCP.CA = "" },
	} {
		pair := TLCP{Certificate: "c", SignKey: "s", EncryptKey: "e", CA: "ca"}
		c := &Config{
			API:    API{Listen: "10.0.0.1:8100", TLCP: new(pair), Monitor: "[::1]:8102", Console: &Console{Listen: "10.0.0.1:8101", TLCP: new(pair)}},
			Stores: []Store{{Address: "https://store.example", TLCP: new(pair)}},
		}
		change(c)
		var got problems
		if c.checkHTTPOverTLCP(&got); len(got) != 1 || !strings.HasPrefix(got[0].Error(), key) {
			t.Errorf("problems = %v, want one that starts %q", got, key)
		}
	}
}
