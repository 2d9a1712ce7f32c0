// Package verify implements the commands for people who check credentials. `hutong verify` gets a
// verdict from a node, from a mirror's data on disk or from the file alone, `hutong query` sends a
// request to the issuing province, and `hutong login` signs in with an SM2 certificate.
package verify
