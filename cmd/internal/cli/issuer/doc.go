// Package issuer has the commands of an issuing authority and of its holders: issuer, holder and objection.
package issuer
