// Package channel groups what protects a connection: TLS and TLCP, and their certificates.
package channel
