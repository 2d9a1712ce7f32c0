// Package signedfile protects configuration files against somebody who can write them but does not
// have the configuration key.
//
// The first line of a signed file is a YAML comment with an SM2 signature, so the file stays valid
// YAML. Besides the content, the signature covers the file's purpose, a serial number, and the
// digests of other files that it relies on, such as CA certificates. A Verifier refuses a file that
// is unsigned, changed, signed by another key, meant for another purpose, or older than one that it
// has accepted before (a rollback).
//
// The trust anchor is a Pin, which names the key. It must be stored where the writers of the files
// cannot change it, such as in the service's environment.
package signedfile

import (
	"bytes"
	"encoding/base64"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/node/base/userfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

// PayloadType is the DSSE payload type of a Statement.
const PayloadType = "application/vnd.hutong.signed-file+json"

// Unsigned is the refusal code for a file that has no signature.
const Unsigned trust.RefusalCode = "unsigned"

const (
	signaturePrefix       = "# hutong-signature: "
	maxSignatureLineBytes = 16 << 10
	maxFileBytes          = 32 << 20
)

// A Statement is the signed description of a file.
type Statement struct {
	Subject string            `json:"subject"` // the file's purpose, such as 310000/node-1
	Serial  uint64            `json:"serial"`  // increases with each signature; usually Unix milliseconds
	Key     *sm2sig.PublicKey `json:"key"`
	Digest  trust.Digest      `json:"digest"` // SM3 of everything after the first line
	Files   []CoveredFile     `json:"files,omitzero"`
	// Required lists files that may change but must exist, because their absence would switch a
	// protection off. See CoveredFile.Path.
	Required []string `json:"required,omitzero"`
}

// A CoveredFile is another file that a Statement covers.
type CoveredFile struct {
	Path   string       `json:"path"` // absolute, or relative to the directory of the signed file
	Digest trust.Digest `json:"digest"`
}

// Sign returns text with a new signature line in place of any old one. It sets statement.Key and
// statement.Digest.
func Sign(text []byte, statement Statement, key *sm2sig.PrivateKey) ([]byte, error) {
	body := Body(text)
	statement.Key = key.Public()
	statement.Digest = sm3.Sum(body)
	payload, err := strictjson.Marshal(statement)
	if err != nil {
		return nil, err
	}

	signature, err := key.SignRaw(dsse.PAE(PayloadType, payload))
	if err != nil {
		return nil, err
	}

	return slices.Concat([]byte(signatureLine(payload, signature)+"\n"), body), nil
}

func signatureLine(payload, signature []byte) string {
	return signaturePrefix + base64.StdEncoding.EncodeToString(
		payload,
	) + "." + base64.StdEncoding.EncodeToString(
		signature,
	)
}

// IsSigned reports whether text starts with a signature line, valid or not.
func IsSigned(text []byte) bool { return bytes.HasPrefix(text, []byte(signaturePrefix)) }

// Body returns text without its signature line.
func Body(text []byte) []byte {
	if IsSigned(text) {
		_, text, _ = bytes.Cut(text, []byte("\n"))
	}

	return text
}

// Parse returns the statement in text, provided that the key in that statement has signed text.
// fileName is used only in errors. Parse does not decide whether the key is trusted. Refusals:
// Unsigned, BadSignature.
func Parse(fileName string, text []byte) (*Statement, error) {
	if !IsSigned(text) {
		return nil, trust.Refuse(Unsigned, "%s has no signature in its first line", fileName)
	}

	firstLine, body, hasNewline := bytes.Cut(text, []byte("\n"))
	if !hasNewline || len(firstLine) > maxSignatureLineBytes {
		return nil, fileChangedError(fileName)
	}

	encodedPayload, encodedSignature, _ := strings.Cut(string(firstLine[len(signaturePrefix):]), ".")
	// The comparison with signatureLine below catches all decoding errors.
	payload, _ := base64.StdEncoding.DecodeString(encodedPayload)
	signature, _ := base64.StdEncoding.DecodeString(encodedSignature)
	var statement Statement
	if signatureLine(payload, signature) != string(firstLine) || strictjson.Unmarshal(payload, &statement) != nil ||
		statement.Key == nil ||
		!statement.Key.VerifyRaw(dsse.PAE(PayloadType, payload), signature) ||
		statement.Digest != sm3.Sum(body) {
		return nil, fileChangedError(fileName)
	}

	return &statement, nil
}

func fileChangedError(name string) error {
	return trust.Refuse(trust.BadSignature, "%s was changed after it was signed", name)
}

// HashFiles returns the digests of the files at paths, which are absolute or relative to dir.
func HashFiles(dir string, paths []string) (files []CoveredFile, err error) {
	for _, path := range slices.Compact(slices.Sorted(slices.Values(paths))) {
		content, err := userfile.Read(resolvePath(dir, path), maxFileBytes)
		if err != nil {
			return nil, err
		}

		files = append(files, CoveredFile{path, sm3.Sum(content)})
	}

	return files, nil
}

// resolvePath returns an absolute path.
func resolvePath(dir, path string) string {
	if !filepath.IsAbs(path) {
		path = filepath.Join(dir, path)
	}

	if absolute, err := filepath.Abs(path); err == nil {
		return absolute
	}

	return path
}
