package sm2sig

import (
	"bytes"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"

	"github.com/emmansun/gmsm/pkcs"
	"github.com/emmansun/gmsm/pkcs8"
)

// ErrWrongPassphrase is returned when decryption fails. CBC is unauthenticated, so a wrong
// passphrase looks the same as a corrupt file.
var ErrWrongPassphrase = errors.New("wrong passphrase or corrupt file")

// ErrNotEncrypted is returned for an unencrypted private key.
var ErrNotEncrypted = errors.New("private key is not encrypted; encrypt it with `openssl pkcs8 -topk8 -iter 100000`")

const (
	encryptedPEMType = "ENCRYPTED PRIVATE KEY"

	// DefaultPBKDF2Rounds is the number of PBKDF2-HMAC-SHA256 rounds of EncryptPEM. One derivation
	// takes about 45 ms.
	DefaultPBKDF2Rounds = 100_000
	saltSize            = 16

	// maxPBKDF2Rounds limits the key derivation to about one second. OpenSSL's default is 2,048.
	maxPBKDF2Rounds = 2_000_000
	// maxPEMSize is generous: a key has about 400 bytes.
	maxPEMSize = 16 << 10
)

var (
	oidPBES2  = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 5, 13}
	oidPBKDF2 = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 5, 12}

	oidHMACSM3 = asn1.ObjectIdentifier{1, 2, 156, 10197, 1, 401, 2}
	// knownPRFs are HMAC with SM3, SHA-1, SHA-224, SHA-256, SHA-384 and SHA-512.
	knownPRFs = []asn1.ObjectIdentifier{
		oidHMACSM3,
		{1, 2, 840, 113549, 2, 7},
		{1, 2, 840, 113549, 2, 8},
		{1, 2, 840, 113549, 2, 9},
		{1, 2, 840, 113549, 2, 10},
		{1, 2, 840, 113549, 2, 11},
	}
	// cbcBlockSizes holds the block sizes in bytes of SM4, AES-128, AES-192, AES-256, and Triple
	// DES, which `openssl req` 3.0 uses.
	cbcBlockSizes = map[string]int{
		"1.2.156.10197.1.104.2":   16,
		"2.16.840.1.101.3.4.1.2":  16,
		"2.16.840.1.101.3.4.1.22": 16,
		"2.16.840.1.101.3.4.1.42": 16,
		"1.2.840.113549.3.7":      8,
	}
)

// pbkdf2Params is PBKDF2-params of RFC 8018, A.2.
type pbkdf2Params struct {
	Salt    []byte
	Rounds  int
	KeySize int                      `asn1:"optional"` // bytes
	PRF     pkix.AlgorithmIdentifier `asn1:"optional"` // absent means HMAC-SHA1
}

// encryptedKeyInfo is EncryptedPrivateKeyInfo of RFC 5958.
type encryptedKeyInfo struct {
	Algorithm pkix.AlgorithmIdentifier
	Data      []byte
}

// EncryptPEM returns k as PEM-encoded PKCS#8, using PBES2 with PBKDF2-HMAC-SHA256 and AES-256-CBC.
// OpenSSL and BouncyCastle can read it; see EncryptPEMForGmSSL. The passphrase must not be empty.
func (k *PrivateKey) EncryptPEM(passphrase []byte) ([]byte, error) {
	return k.EncryptPEMWithRounds(passphrase, DefaultPBKDF2Rounds)
}

// EncryptPEMWithRounds is EncryptPEM with a different number of rounds, for tests and random
// passphrases.
func (k *PrivateKey) EncryptPEMWithRounds(passphrase []byte, rounds int) ([]byte, error) {
	if err := k.checkExportable(passphrase); err != nil {
		return nil, err
	}

	// OpenSSL 3.0 does not support HMAC-SM3 here, and BouncyCastle 1.72 does not support SM4.
	encrypter := pkcs.NewPBESEncrypter(pkcs.AES256CBC, pkcs.NewPBKDF2Opts(pkcs.SHA256, saltSize, rounds))
	der, err := pkcs8.MarshalPrivateKey(k.localKey, passphrase, encrypter)
	if err != nil {
		return nil, fmt.Errorf("encrypting a private key: %w", err)
	}

	return pem.EncodeToMemory(&pem.Block{Type: encryptedPEMType, Bytes: der}), nil
}

func (k *PrivateKey) checkExportable(passphrase []byte) error {
	if k == nil || k.localKey == nil {
		return errors.New("encrypting a private key: no key was set")
	}

	if len(passphrase) == 0 {
		return errors.New("encrypting a private key: the passphrase is empty")
	}

	return nil
}

// DecryptPEM parses one PEM block from this package, OpenSSL, BouncyCastle or GmSSL: PBES2 with at
// most two million PBKDF2 rounds. It returns ErrNotEncrypted for an unencrypted key, and
// ErrWrongPassphrase if decryption fails or the passphrase is empty.
func DecryptPEM(data, passphrase []byte) (*PrivateKey, error) {
	if len(data) > maxPEMSize {
		return nil, fmt.Errorf("reading a private key: size is %d bytes, must be at most %d", len(data), maxPEMSize)
	}

	block, rest := pem.Decode(data)
	if block == nil {
		return nil, errors.New("reading a private key: no PEM block found")
	}

	switch block.Type {
	case encryptedPEMType:
	case "PRIVATE KEY", "EC PRIVATE KEY", "SM2 PRIVATE KEY":
		return nil, fmt.Errorf("reading a private key: %w", ErrNotEncrypted)
	default:
		return nil, fmt.Errorf("reading a private key: PEM block has type %.40q, expected %q",
			block.Type, encryptedPEMType)
	}

	if len(block.Headers) != 0 || len(bytes.TrimSpace(rest)) != 0 {
		return nil, errors.New("reading a private key: expected a single PEM block with no headers and no trailing data")
	}

	if err := checkEncryptionParams(block.Bytes); err != nil {
		return nil, fmt.Errorf("reading a private key: %w", err)
	}

	if len(passphrase) == 0 { // the library would parse the block as an unencrypted key
		return nil, fmt.Errorf("reading a private key: %w", ErrWrongPassphrase)
	}

	key, err := pkcs8.ParsePKCS8PrivateKeySM2(block.Bytes, passphrase)
	if errors.Is(err, pkcs8.ErrUnexpectedKeyType) {
		return nil, errors.New("reading a private key: the decrypted key is not an SM2 key")
	}

	if err != nil { // hide the library's error, which distinguishes bad padding from a bad key
		return nil, fmt.Errorf("reading a private key: %w", ErrWrongPassphrase)
	}

	return newPrivateKey(key)
}

// checkEncryptionParams validates the algorithm and round count before the key derivation runs.
func checkEncryptionParams(der []byte) error {
	var info encryptedKeyInfo
	if rest, err := asn1.Unmarshal(der, &info); err != nil || len(rest) != 0 {
		return ErrWrongPassphrase
	}

	var scheme pkcs.PBES2Params
	if !info.Algorithm.Algorithm.Equal(oidPBES2) {
		return fmt.Errorf("unsupported encryption scheme %s, expected PBES2 (%s)", info.Algorithm.Algorithm, oidPBES2)
	}

	if _, err := asn1.Unmarshal(info.Algorithm.Parameters.FullBytes, &scheme); err != nil {
		return ErrWrongPassphrase
	}

	if !scheme.KeyDerivationFunc.Algorithm.Equal(oidPBKDF2) {
		return fmt.Errorf("unsupported key derivation function %s, expected PBKDF2 (%s)",
			scheme.KeyDerivationFunc.Algorithm, oidPBKDF2)
	}

	var kdfParams pbkdf2Params
	if _, err := asn1.Unmarshal(scheme.KeyDerivationFunc.Parameters.FullBytes, &kdfParams); err != nil {
		return ErrWrongPassphrase
	}

	if kdfParams.Rounds < 1 || kdfParams.Rounds > maxPBKDF2Rounds {
		return fmt.Errorf("PBKDF2 round count is %d, must be 1 to %d", kdfParams.Rounds, maxPBKDF2Rounds)
	}

	// Without these checks, an unknown algorithm would be reported as a wrong passphrase.
	if prf := kdfParams.PRF.Algorithm; prf != nil && !slices.ContainsFunc(knownPRFs, prf.Equal) {
		return fmt.Errorf("the key file uses the unsupported algorithm %s", prf)
	}

	cipher := scheme.EncryptionScheme
	blockSize, ok := cbcBlockSizes[cipher.Algorithm.String()]
	if !ok {
		return fmt.Errorf("the key file uses the unsupported algorithm %s", cipher.Algorithm)
	}

	var iv []byte
	_, err := asn1.Unmarshal(cipher.Parameters.FullBytes, &iv)
	if err != nil || len(iv) != blockSize || len(info.Data) == 0 || len(info.Data)%blockSize != 0 {
		return ErrWrongPassphrase // the library assumes whole blocks
	}

	return nil
}
