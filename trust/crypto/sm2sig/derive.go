package sm2sig

import "github.com/hutong-project/hutong/trust/crypto/sm3"

// DeriveKey returns a symmetric key that only the holders of k can compute: HMAC-SM3 of purpose,
// keyed with the private scalar as 32 big-endian bytes. The result reveals neither k nor the key
// for another purpose. Only a remote key can fail.
func (k *PrivateKey) DeriveKey(purpose string) ([32]byte, error) {
	if k.remote != nil {
		return k.remote.DeriveKey(purpose)
	}

	return sm3.HMAC(k.localKey.D.FillBytes(make([]byte, 32)), []byte(purpose)), nil
}
