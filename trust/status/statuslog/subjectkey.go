package statuslog

import (
	"fmt"
	"io"
	"log/slog"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// SubjectKeySize is the length in bytes of a province's subject key.
const SubjectKeySize = 32

// A SubjectKey is the secret with which a province derives subjects from identifiers. Whoever has
// it can guess identifiers, so only admitted nodes and the province's authorities receive it. The
// trust list publishes its Digest. It is immutable and prints as a prefix of that digest.
type SubjectKey struct{ secret [SubjectKeySize]byte }

// NewSubjectKey generates a key from random.
func NewSubjectKey(random io.Reader) (*SubjectKey, error) {
	k := new(SubjectKey)
	if _, err := io.ReadFull(random, k.secret[:]); err != nil {
		return nil, fmt.Errorf("generating a subject key: %w", err)
	}

	return k, nil
}

// ReadSubjectKey returns the key with these bytes. A wrong length or an all-zero key is Malformed.
func ReadSubjectKey(secret []byte) (*SubjectKey, error) {
	if len(secret) != SubjectKeySize {
		return nil, trust.Refuse(trust.Malformed, "subject key size is %d bytes, must be %d",
			len(secret), SubjectKeySize)
	}

	k := &SubjectKey{[SubjectKeySize]byte(secret)}
	if k.secret == [SubjectKeySize]byte{} {
		return nil, trust.Refuse(trust.Malformed, "the subject key must not be all zeros")
	}

	return k, nil
}

// Bytes returns the secret itself.
func (k *SubjectKey) Bytes() []byte {
	secret := k.secret
	return secret[:]
}

// Digest returns the SM3 of the key, as the trust list names it.
func (k *SubjectKey) Digest() trust.Digest { return sm3.Sum(k.secret[:]) }

// Subject returns the subject of the credential with that identifier; see IdentifierSubject.
func (k *SubjectKey) Subject(identifier string) trust.Subject {
	return IdentifierSubject(k.secret[:], identifier)
}

// NewSubjectFunc returns a function like Subject that is faster for many identifiers, but not safe for concurrent use.
func (k *SubjectKey) NewSubjectFunc() func(identifier string) trust.Subject {
	mac := sm3.NewHMAC(k.secret[:])
	return func(identifier string) trust.Subject {
		mac.Reset()
		handle := identifierHandle(mac, identifier)
		return HandleSubject(handle[:])
	}
}

// FileSubject returns the subject of a signed range; see the function FileSubject.
func (k *SubjectKey) FileSubject(signedRange trust.Digest) trust.Subject {
	return FileSubject(k.secret[:], signedRange)
}

// Handle returns the handle of the credential with that identifier; see IdentifierHandle.
func (k *SubjectKey) Handle(identifier string) [HandleSize]byte {
	return IdentifierHandle(k.secret[:], identifier)
}

// String returns the first digits of the digest.
func (k *SubjectKey) String() string { return "subject key " + k.Digest().Short() }

// GoString returns the same as String, so that %#v does not reveal the secret.
func (k *SubjectKey) GoString() string { return k.String() }

// LogValue returns the same as String, so that logs do not reveal the secret.
func (k *SubjectKey) LogValue() slog.Value { return slog.StringValue(k.String()) }
