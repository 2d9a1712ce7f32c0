// Package issuer has `hutong issuer`, the commands of an issuing authority.
package issuer
