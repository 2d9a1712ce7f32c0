// Package crypto groups the Chinese commercial cryptographic algorithms and X.509: SM2
// (elliptic-curve signatures and encryption), SM3 (a 256-bit hash), SM4 (a 128-bit block cipher),
// certificates and CRLs. Its subpackages know nothing of credentials or provinces.
package crypto
