// Package issuer implements `hutong issuer`, the commands with which an issuing authority reports
// the status of its credentials: one at a time, or continuously from its database through
// node/tools/connector. An authority that signs for itself also keeps its keys here, through
// admin/authority.
package issuer
