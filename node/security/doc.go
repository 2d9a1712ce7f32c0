// Package security groups what protects a node: its keys, access control, the audit log, signed configuration, and TLS and TLCP with their certificates.
package security
