// Package tokenstatus reads and writes Status List Tokens (draft-ietf-oauth-status-list): signed lists with the status of credentials
// that name an address and an index. docs/formats/status-list.md describes the supported subset.
//
// Parsing is strict and decompression is bounded. The JWT and the CWT of one List are equivalent. Callers must check the signer and the
// age.
package tokenstatus
