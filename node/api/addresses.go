package api

import (
	"regexp"
	"time"

	"github.com/hutong-project/hutong/trust"
)

// The limits of an address list.
const (
	AddressListLifetime = 24 * time.Hour
	MaxAddressListBytes = 1 << 20
)

// PlainURLPattern matches the addresses that a client accepts from an address list. It leaves no
// room for two parsers to see different hosts. Its groups are the scheme and the host.
var PlainURLPattern = regexp.MustCompile(
	`^(https?)://([a-z0-9.-]+|\[[0-9a-f:]+\])(?::[0-9]{1,5})?(?:/[A-Za-z0-9_~-][A-Za-z0-9._~-]*)*$`)

// An AddressList is the response to GET /v1/addresses (docs/formats/addresses.md). It is not signed.
type AddressList struct {
	Self Responder `json:"self"`
	// when Addresses expires; a mirror passes this on unchanged, and omits it if the mirror has no
	// list
	Expires   trust.Time `json:"expires,omitzero"`
	Addresses []Address  `json:"addresses"`
}

// A Responder is what a node or mirror says about itself.
type Responder struct {
	Mirror bool   `json:"mirror"`
	Region string `json:"region,omitzero"` // a six-digit GB/T 2260 region code
	Fresh  bool   `json:"fresh"`           // whether the server is ready and is receiving new data
}

// An Address is a node or mirror that a province lists.
type Address struct {
	Name   string `json:"name"`
	URL    string `json:"url"`
	Mirror bool   `json:"mirror"`
	Region string `json:"region"` // a six-digit GB/T 2260 region code
}
