package config

import (
	"cmp"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/hutong-project/hutong/trust/encoding/characters"
)

// AdapterDialect is the dialect of docs/formats/adapter.md.
const AdapterDialect = "adapter"

const defaultMaxCalls = 64

// Store configures the connection to one of the province's licence stores; see
// docs/operate/stores.md. A licence belongs to the first store that Keeps it.
type Store struct {
	Name         string   `yaml:"name,omitempty"`         // for logs and its files; default: its place in the list
	Types        []string `yaml:"types,omitempty"`        // the types that it keeps; default: all
	Authorities  []string `yaml:"authorities,omitempty"`  // the issuers whose licences it keeps; default: all
	Patterns     []string `yaml:"patterns,omitempty"`     // IDs of the codes that it resolves; needs an adapter
	LocalNumbers bool     `yaml:"localNumbers,omitempty"` // each of its licences has a local number; needs an adapter
	// AllIdentifiers states that a licence for which the adapter reports no 证照标识 has none.
	// Otherwise its status is unknown.
	AllIdentifiers bool `yaml:"allIdentifiers,omitempty"`
	MaxCalls       int  `yaml:"maxCalls,omitempty"` // open calls from each node; default 64

	// adapter, gbt36906 or certshare
	Dialect string `yaml:"dialect"`
	// the URL of an operation, without its name
	Address string `yaml:"address"`
	// mode 0600; reloaded when it changes
	TokenFile string `yaml:"-"`
	// the account; default: a new ID for each call
	AccessID string `yaml:"accessId,omitempty"`
	// encrypted PEM of the SM2 key that decrypts answers
	Key string `yaml:"-"`
	// PEM file of trusted server CAs; default: the system's
	CA string `yaml:"-"`
	// set if UseTLCP
	TLCP *TLCP `yaml:"-"`
	// speak only TLCP
	UseTLCP bool `yaml:"tlcp,omitempty"`
	// allow http to another machine
	PlainHTTP bool `yaml:"plainHTTP,omitempty"`
	// long names of GB/T 36903, by the store's own names
	Fields map[string]string `yaml:"fields,omitempty"`
	// of its answers; default: that of Content-Type, or else UTF-8
	Charset string `yaml:"charset,omitempty"`
}

// StoreSetting returns the name of the i-th store's settings, such as stores[0].
func StoreSetting(i int) string { return fmt.Sprintf("stores[%d]", i) }

// StoreTLCP returns the name of the i-th store's TLCP setting.
func StoreTLCP(i int) string { return StoreSetting(i) + ".tlcp" }

// File returns the name of a file of the i-th store: its token with the suffix ".token", the key
// that decrypts answers with "-key.pem", and its CAs with "-ca.pem". The middle is its name, or
// else its place counted from 1.
func (s *Store) File(i int, suffix string) string {
	return "store-" + cmp.Or(s.Name, strconv.Itoa(i+1)) + suffix
}

var storeName = regexp.MustCompile(`^[\w-]{0,64}$`)

// Calls returns MaxCalls or its default.
func (s *Store) Calls() int { return cmp.Or(s.MaxCalls, defaultMaxCalls) }

// Covers reports whether the store's types and authorities include a licence.
func (s *Store) Covers(credentialType, issuer string) bool {
	return (len(s.Types) == 0 || slices.Contains(s.Types, credentialType)) &&
		(len(s.Authorities) == 0 || slices.Contains(s.Authorities, issuer))
}

// covers reports whether s keeps every licence that other keeps.
func (s *Store) covers(other *Store) bool {
	includes := func(all, some []string) bool {
		return len(all) == 0 ||
			(len(some) > 0 && !slices.ContainsFunc(some, func(one string) bool { return !slices.Contains(all, one) }))
	}

	return includes(s.Types, other.Types) && includes(s.Authorities, other.Authorities)
}

func (c *Config) checkStores(p *problems) {
	for i, s := range c.Stores {
		key := StoreSetting(i)
		s.checkConnection(p, key)
		s.checkChoice(p, key)
		if !storeName.MatchString(s.Name) {
			p.add(key+".name", "%.40q, want ASCII letters, digits and hyphens, because it names the store's files",
				s.Name)
		}

		for j, earlier := range c.Stores[:i] {
			if earlier.File(j, "") == s.File(i, "") {
				p.add(key+".name", "%.60q also appears in %s", s.Name, StoreSetting(j))
			}

			if earlier.covers(&s) && len(s.Patterns) == 0 {
				p.add(key, "never asked, because %s keeps all its licences; put the narrower store first",
					StoreSetting(j))
			}

			if slices.ContainsFunc(s.Patterns, func(id string) bool { return slices.Contains(earlier.Patterns, id) }) {
				p.add(key+".patterns", "%s has one of them too; a code goes to one store", StoreSetting(j))
			}
		}
	}
}

func (s *Store) checkChoice(p *problems, key string) {
	const alphabet = characters.Digits + characters.Upper
	within(p, key+".maxCalls", s.MaxCalls, 0, 4096, "1 to 4096")
	for _, t := range s.Types {
		if len(t) != 21 || !characters.ConsistsOf(t, alphabet, 21) {
			p.add(key+".types", "%.40q, want a type code of 21 characters", t)
		}
	}

	for _, a := range s.Authorities {
		if !characters.ConsistsOf(a, alphabet, 32) {
			p.add(key+".authorities", "%.40q, want the issuer's code as its identifiers have it", a)
		}
	}

	if s.Dialect != AdapterDialect && (len(s.Patterns) > 0 || s.LocalNumbers || s.AllIdentifiers) {
		p.add(key+".dialect", "patterns, localNumbers and allIdentifiers need the dialect adapter")
	}

	if s.Dialect == AdapterDialect && (s.AccessID != "" || s.Key != "" || s.Charset != "" || len(s.Fields) > 0) {
		p.add(key+".dialect", "an adapter takes no accessId, key, charset or fields")
	}
}

func (s *Store) checkConnection(p *problems, key string) {
	if !slices.Contains([]string{AdapterDialect, "gbt36906", "certshare"}, s.Dialect) {
		p.add(key+".dialect", "%.20q, want adapter, gbt36906 or certshare", s.Dialect)
	}

	if s.Charset != "" {
		checkCharset(p, key+".charset", s.Charset)
	}

	if s.TLCP != nil && !strings.HasPrefix(s.Address, "https://") {
		p.add(key+".address", "TLCP needs an https address with a host")
	}

	if BaseURL(s.Address) == nil {
		p.add(key+".address", "want an http or https address without user or query")
	} else if InClear(s.Address) && !s.PlainHTTP {
		p.add(
			key+".address",
			"http would send personal data in clear; use https, or set plainHTTP on a protected network",
		)
	}
}

// InClear reports whether a web address leads to another machine without encryption.
func InClear(address string) bool {
	u := BaseURL(address)
	if u == nil {
		return false
	}

	ip, _ := netip.ParseAddr(u.Hostname())
	return u.Scheme == "http" && !ip.IsLoopback() && u.Hostname() != "localhost"
}
