// Package security groups what protects a node: its private keys (keys), the authentication of API
// clients (access), the audit log (auditlog), signed configuration (signedfile, settings), and
// transport security with TLS and with TLCP, the Chinese counterpart of TLS, including their
// certificates. The package itself has no code.
package security
