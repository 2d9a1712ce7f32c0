package config

import "github.com/hutong-project/hutong/node/tlcpcert"

// TLCP names a certificate pair, its keys and the CAs of the other side. The files are reloaded when they change.
type TLCP = tlcpcert.Paths
