package list

import "github.com/hutong-project/hutong/trust"

// EncryptionFormat is the first policy.formatVersion that allows List.EncryptionKey.
const EncryptionFormat = 2

// CheckFormat returns a Malformed refusal if l has a member that the format version in force lacks. Older programs could not read l.
func (l *List) CheckFormat(inForce int) error {
	if l.EncryptionKey != nil && inForce < EncryptionFormat {
		return trust.BadField("encryptionKey", "needs format version %d, but the national list sets %d", EncryptionFormat, inForce)
	}
	return nil
}
