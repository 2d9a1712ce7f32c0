package feed

import (
	"bytes"
	"slices"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// Limits of a file. A change has less than 3 KiB.
const (
	MaxFileChanges = 20_000
	MaxFileBytes   = 64 << 20
)

var format = dsse.Format{Name: "feed file", PayloadType: "application/vnd.hutong.feed+json", MaxBytes: 1 << 20}

// A Manifest is the signed first line of a file (docs/formats/feed-file.md).
type Manifest struct {
	Version  int               `json:"formatVersion"`
	Signer   trust.Province    `json:"signer"`
	Issued   trust.Time        `json:"issued"`
	Province trust.Province    `json:"province"`
	Standing registry.Standing `json:"standing"`
	Silent   []string          `json:"silent,omitzero"`
	After    string            `json:"after,omitzero"`
	Reset    api.Reset         `json:"reset,omitzero"`
	Next     string            `json:"next"`
	More     bool              `json:"more"`
	Count    int               `json:"count"`
	Digest   trust.Digest      `json:"digest"` // SM3 of all bytes after the first line
}

// A Signer signs files with the first of its keys that the national list names as a head key of its province.
type Signer struct {
	Province trust.Province
	National *national.List
	Keys     []*sm2sig.PrivateKey
}

// File returns the page that follows the cursor after as a signed file. Refusal: NotReady, if no key may sign.
func (s Signer) File(p *api.Page, after string, now trust.Time) ([]byte, error) {
	var body []byte
	for _, c := range p.Changes {
		line, err := strictjson.Marshal(c)
		if err != nil {
			return nil, err
		}
		body = append(append(body, line...), '\n')
	}
	payload, err := strictjson.Marshal(Manifest{
		Version: 1, Signer: s.Province, Issued: now, Province: p.Province, Standing: p.Standing, Silent: p.Silent,
		After: after, Reset: p.Reset, Next: p.Next, More: p.More, Count: len(p.Changes), Digest: sm3.Sum(body),
	})
	if err != nil {
		return nil, err
	}
	for _, key := range s.Keys {
		if slices.ContainsFunc(headKeys(s.National, s.Province), func(k national.Key) bool { return k.Key.ID() == key.Public().ID() }) {
			envelope, err := format.Sign(payload, key)
			return slices.Concat(envelope, []byte{'\n'}, body), err
		}
	}
	return nil, trust.Refuse(trust.NotReady, "this node has no key that may sign feed files")
}

func headKeys(l *national.List, code trust.Province) []national.Key {
	for _, p := range l.Provinces {
		if p.Code == code && p.Status == national.Admitted {
			return p.HeadKeys
		}
	}
	return nil
}

// A File is a complete file. Its origin is unproven until Verify succeeds.
type File struct {
	Manifest
	envelope *dsse.Envelope
}

// ReadFile parses the manifest and compares the other lines with it. Refusals: TooLarge, Malformed, DigestMismatch.
func ReadFile(data []byte) (*File, error) {
	if len(data) > MaxFileBytes {
		return nil, trust.Refuse(trust.TooLarge, "a feed file has at most %d bytes", MaxFileBytes)
	}
	first, body, _ := bytes.Cut(data, []byte{'\n'})
	envelope, err := format.Parse(first)
	if err != nil {
		return nil, err
	}
	f := &File{envelope: envelope}
	if err := strictjson.Unmarshal(envelope.Payload, &f.Manifest); err != nil {
		return nil, trust.Refuse(trust.Malformed, "feed file: %v", err)
	}
	if f.Version != 1 {
		return nil, trust.BadField("formatVersion", "want 1")
	}
	if sm3.Sum(body) != f.Digest || bytes.Count(body, []byte{'\n'}) != f.Count {
		return nil, trust.Refuse(trust.DigestMismatch, "the feed file was truncated or altered")
	}
	return f, nil
}

// Verify checks that a head key of signer signed the file. The reader names the signer, because any province can sign a file about any
// log. Refusals: ForeignProvince, UnknownKey, ThresholdMissed.
func (f *File) Verify(l *national.List, signer trust.Province) error {
	if f.Signer != signer {
		return trust.Refuse(trust.ForeignProvince, "the file names the signer %s, want %s", f.Signer, signer)
	}
	keys := headKeys(l, signer)
	if len(keys) == 0 {
		return trust.Refuse(trust.UnknownKey, "national list %d does not admit %s", l.Sequence, signer)
	}
	return national.CheckThreshold(f.envelope, format.PayloadType, keys, 1, string(signer))
}

// CheckFollows checks that no change is missing between the previous file and this one. Refusal: WrongSuccession.
func (m *Manifest) CheckFollows(previous *Manifest) error {
	if m.Province != previous.Province || m.After != previous.Next {
		return trust.Refuse(trust.WrongSuccession, "the file does not continue the previous one")
	}
	return nil
}
