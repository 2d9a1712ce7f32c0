// Package certs parses X.509 certificates and CRLs, verifies their signatures, and builds
// certification paths. It also creates both for tools and tests. In this package, "issuer" means a
// certificate issuer or a CRL issuer, not an authority that issues credentials.
//
// It has its own parser because Chinese CAs issue certificates that general libraries reject, and
// because all replicas must parse them identically. Every field of a Certificate or CRL comes from
// the signed bytes. A key is used only with its own algorithm. Path building does bounded work for
// any input. A Certificate is immutable and safe for concurrent use.
//
// The package fetches nothing. The status log decides revocation, and the trust list decides what
// an authority may issue.
//
// It implements parts of RFC 5280 and the GM/T 0015 and GB/T 20518 profile, with SM2-with-SM3
// (1.2.156.10197.1.501, default user ID), RSA for sealed files, and ECDSA for the keys of CAs. It
// rejects paths with name constraints or critical policy constraints, which it does not implement.
// docs/spec.md has all rules.
package certs
