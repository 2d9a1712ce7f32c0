package ofdtest

import "github.com/hutong-project/hutong/trust/credential"

// WhileInForce is a credential.SealTrust.KeyStatus for tests without a trust list. It accepts any
// certificate within its validity period.
func WhileInForce(k credential.KeyUse) (credential.KeyStatus, string) {
	if k.At > k.Certificate.NotAfter || (k.Part == credential.SignedToo && k.At < k.Certificate.NotBefore) {
		return credential.Lapsed, "not in force"
	}

	return credential.Good, ""
}
