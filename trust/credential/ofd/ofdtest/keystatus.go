package ofdtest

import "github.com/hutong-project/hutong/trust/credential"

// AcceptWhileInForce is a credential.SealTrust.JudgeKey for tests without a trust list. It accepts
// any certificate within its validity period.
func AcceptWhileInForce(k credential.KeyUse) (credential.KeyStatus, string) {
	if k.UsedAt > k.Certificate.NotAfter || (k.Role == credential.RoleCosigner && k.UsedAt < k.Certificate.NotBefore) {
		return credential.KeyLapsed, "not in force"
	}

	return credential.KeyGood, ""
}
