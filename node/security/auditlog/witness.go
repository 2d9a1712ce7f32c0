package auditlog

import (
	"encoding/pem"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/hutong-project/hutong/node/base/userfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

// SignatureType is the payload type of the only statement that an audit key signs.
const SignatureType = "application/vnd.hutong.audit-signature+json"

var signatureFormat = dsse.Format{Name: "audit signature", PayloadType: SignatureType, MaxBytes: 2 << 10}

// A signaturePayload is the payload of a segment signature: the chain value of a line.
type signaturePayload struct {
	Log    string       `json:"log"`
	Number uint64       `json:"number"`
	Chain  trust.Digest `json:"chain"`
}

func (s signaturePayload) digest() trust.Digest { return sm3.Sum(mustMarshal(s)) }

// A Witness is evidence from outside the directory that the log once reached a line: a key server's
// high-water mark, or a checkpoint.
type Witness struct {
	LineNumber uint64       // of the last line that a signature covered; 0 proves nothing
	Digest     trust.Digest // SM3 of that signature's payload

	// checkpoint is nil for a high-water mark. A high-water mark is recorded before its signature
	// line is written, so a crash may lose that line. A checkpoint is taken after the line is
	// written.
	checkpoint *dsse.Envelope
	logName    string     // as stated in the checkpoint
	fetchedAt  trust.Time // by the auditor's clock; zero if the witness is the node's own
}

// ParseCheckpoint parses the result of Log.Checkpoint. Verify checks its signature.
func ParseCheckpoint(text []byte) (Witness, error) {
	envelope, err := signatureFormat.Parse(text)
	if err != nil {
		return Witness{}, err
	}

	var s signaturePayload
	if strictjson.Unmarshal(envelope.Payload, &s) != nil || s.Number == 0 || s.Number >= 1<<51 {
		return Witness{}, trust.Refuse(trust.Malformed, "the checkpoint's payload is not an audit signature")
	}

	return Witness{s.Number, envelope.Digest(), envelope, s.Log, 0}, nil
}

// A datedCheckpoint is what the auditor stores. The time that a node reports proves nothing,
// because the node's administrator can set the clock.
type datedCheckpoint struct {
	Fetched   trust.Time `json:"fetched"`
	Signature []byte     `json:"signature"`
}

// AddFetchTime checks that a checkpoint that the auditor has just fetched is well formed, adds the
// time, and returns the content of the file to store.
func AddFetchTime(checkpoint []byte, now trust.Time) ([]byte, error) {
	_, err := ParseCheckpoint(checkpoint)
	return mustMarshal(datedCheckpoint{now, checkpoint}), err
}

// ReadCheckpoint reads a node's checkpoint file, or the result of AddFetchTime.
func ReadCheckpoint(path string) (Witness, error) {
	text, err := userfile.ReadText(path)
	if err != nil {
		return Witness{}, err
	}

	var d datedCheckpoint
	if strictjson.Unmarshal(text, &d) != nil {
		return ParseCheckpoint(text)
	}

	w, err := ParseCheckpoint(d.Signature)
	w.fetchedAt = d.Fetched
	return w, err
}

// lastRequiredLine returns the number of the last line that must exist.
func (w Witness) lastRequiredLine() uint64 {
	if w.checkpoint != nil {
		return w.LineNumber + 1
	}

	return w.LineNumber
}

// signerIndex returns the index of the key that made a signature, or -1.
func signerIndex(e *dsse.Envelope, keys []*sm2sig.PublicKey) int {
	return slices.IndexFunc(keys, func(k *sm2sig.PublicKey) bool {
		_, err := e.Verify(SignatureType, []*sm2sig.PublicKey{k}, 1)
		return err == nil
	})
}

// ReadPublicKeys reads a PEM file of at least one SM2 public key, in order.
func ReadPublicKeys(path string) (keys []*sm2sig.PublicKey, err error) {
	text, err := userfile.ReadText(path)
	if err != nil {
		return nil, err
	}

	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		key, err := sm2sig.ParsePublicKey(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("reading %s: %w", path, err)
		}

		keys = append(keys, key)
	}

	if keys == nil {
		return nil, fmt.Errorf("%s contains no PEM public key", path)
	}

	return keys, nil
}

// readFilePrefix returns at most the first n bytes of a file.
func readFilePrefix(path string, n int) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()

	return io.ReadAll(io.LimitReader(f, int64(n)))
}
