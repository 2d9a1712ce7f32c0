package keyfile

import (
	"bytes"
	"errors"
	"os"

	"github.com/hutong-project/hutong/trust/encoding/charset"
)

// PassphraseEnvVar is the environment variable that holds the passphrase when no file is named.
const PassphraseEnvVar = "HUTONG_PASSPHRASE"

// ErrNoPassphrase is returned when neither a passphrase file nor the environment variable is given.
var ErrNoPassphrase = errors.New("missing passphrase: set " + PassphraseEnvVar + " or name a passphrase file")

// ReadPassphrase returns the first line of file, or, when file is empty, of the environment variable.
//
// It returns a file with a byte order mark whole, because such a file stands for two passphrases. New keys are
// protected by its text. A stored key may be protected by the bytes of its first line, including the mark.
func ReadPassphrase(file string) ([]byte, error) {
	content := []byte(os.Getenv(PassphraseEnvVar))
	if file != "" {
		var err error
		if content, err = Read(file); err != nil {
			return nil, err
		}
	}

	if charset.HasBOM(content) {
		return content, nil
	}

	line := firstLine(content)
	if len(line) == 0 {
		return nil, ErrNoPassphrase
	}

	return line, nil
}

func firstLine(text []byte) []byte {
	line, _, _ := bytes.Cut(text, []byte("\n"))
	return bytes.TrimSuffix(line, []byte("\r"))
}

// PassphraseText returns a result of ReadPassphrase as a person would type it.
func PassphraseText(passphrase []byte) []byte {
	if !charset.HasBOM(passphrase) {
		return passphrase
	}

	return firstLine(charset.DecodeBOM(passphrase))
}

// openWithPassphrase calls open with each passphrase that a result of ReadPassphrase stands for, until it succeeds.
func openWithPassphrase[K any](passphrase []byte, open func(passphrase []byte) (K, error)) (K, error) {
	key, err := open(PassphraseText(passphrase))
	if err != nil && charset.HasBOM(passphrase) {
		return open(firstLine(passphrase))
	}

	return key, err
}

// PassphraseOf returns the bytes that protect the PKCS #8 key at path, or else the text of p's passphrase.
// Whatever is derived from them does not depend on how the passphrase file was saved.
func (p Protector) PassphraseOf(path string) []byte {
	if !charset.HasBOM(p.Passphrase) {
		return p.Passphrase
	}

	text := PassphraseText(p.Passphrase)
	file, err := Read(path)
	if err != nil {
		return text
	}

	if _, err := decryptPKCS8(file, firstLine(p.Passphrase)); err != nil {
		return text
	}

	return firstLine(p.Passphrase)
}
