package federation

import (
	"strings"
	"testing"
)

func TestConfigIsChecked(t *testing.T) {
	newValidConfig := func() Config {
		return Config{
			Identity:      identityOf("x"),
			Listen:        "127.0.0.1:0",
			LocalProvince: shanghai,
			Registry:      newFakeRegistry(shanghai, newWorld(t, shanghai).NationalLists[0].Raw),
		}
	}

	if _, err := newValidConfig().withDefaults(); err != nil {
		t.Fatalf("withDefaults() of a good configuration = %v", err)
	}

	for want, invalidate := range map[string]func(*Config){
		"identity":                           func(c *Config) { c.Identity = nil },
		`listen: invalid address ""`:         func(c *Config) { c.Listen = "" },
		"expected host:port":                 func(c *Config) { c.Listen = "/ip4/127.0.0.1/udp/1/quic-v1" },
		`listen: invalid address "nonsense"`: func(c *Config) { c.Listen = "nonsense" },
		"local province":                     func(c *Config) { c.LocalProvince = "31" },
		"registry":                           func(c *Config) { c.Registry = nil },
		"exchange":                           func(c *Config) { c.ExchangeInterval = -1 },
	} {
		c := newValidConfig()
		invalidate(&c)
		if _, err := c.withDefaults(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("withDefaults() with a wrong %q = %v, want an error that names it", want, err)
		}
	}
}
