package api

import (
	"regexp"
	"time"

	"github.com/hutong-project/hutong/trust"
)

// The limits of an address list.
const (
	AddressListLifetime = 24 * time.Hour
	AddressListBytes    = 1 << 20
)

// PlainURL matches the addresses that a client takes from a list. It leaves no room for two parsers
// to see different hosts. Its groups are the scheme and the host.
var PlainURL = regexp.MustCompile(
	`^(https?)://([a-z0-9.-]+|\[[0-9a-f:]+\])(?::[0-9]{1,5})?(?:/[A-Za-z0-9_~-][A-Za-z0-9._~-]*)*$`,
)

// An AddressList is the response to GET /v1/addresses (docs/formats/addresses.md). It is not signed.
type AddressList struct {
	Self Responder `json:"self"`
	// of Addresses; a mirror passes it on unchanged; absent if it has no list
	Expires   trust.Time `json:"expires,omitzero"`
	Addresses []Address  `json:"addresses"`
}

// A Responder is what a node or mirror says about itself.
type Responder struct {
	Mirror bool   `json:"mirror"`
	Region string `json:"region,omitzero"` // GB/T 2260, six digits
	Fresh  bool   `json:"fresh"`           // it is ready, and it receives new data
}

// An Address is a node or mirror that a province names.
type Address struct {
	Name   string `json:"name"`
	URL    string `json:"url"`
	Mirror bool   `json:"mirror"`
	Region string `json:"region"` // GB/T 2260, six digits
}
