// Package crypto groups the algorithms and the certificates: SM2, SM3, SM4 and X.509. It knows nothing of credentials or provinces.
package crypto
