// Package settings signs and parses the province settings: one document with the access entries
// (who may call the API, in which role) and the settings that must be equal on all nodes of a
// province. docs/formats/settings.md specifies it.
//
// The document is signed with the province's configuration key and checked against a Pin, so it may
// be delivered over any channel. It has a number, by which a receiver can tell a newer document
// from an older one. The package neither stores nor distributes documents, and it does not
// interpret Document.Shared; package config does.
package settings

import (
	"slices"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

// The version, the DSSE payload type and the limits. An envelope holds MaxAccessEntries tokens, or
// about 10,000 certificates.
const (
	Version          = 1
	PayloadType      = "application/vnd.hutong.settings+json"
	MaxBytes         = 16 << 20
	MaxAccessEntries = 50_000
)

var envelopeFormat = dsse.Format{Name: "province settings", PayloadType: PayloadType, MaxBytes: MaxBytes}

// A Document is the content of the province settings.
type Document struct {
	Version  int                `json:"formatVersion"`
	Province trust.Province     `json:"province"`
	Cluster  string             `json:"cluster"` // the cluster's id, as in node.yaml
	Number   uint64             `json:"number"`  // starts at 1 and increases, possibly with gaps
	Issued   trust.Time         `json:"issued"`
	Access   []access.Principal `json:"access"`
	Shared   string             `json:"shared"` // YAML; see config.ParseShared
}

// A SignedDocument is a Document with its envelope. It must not be changed.
type SignedDocument struct {
	Document
	Digest trust.Digest // SM3 of the payload
	Raw    []byte       // the envelope

}

// Sign sets the version of d and returns its signed envelope. It refuses any document that Read
// would refuse.
func Sign(d Document, key *sm2sig.PrivateKey) ([]byte, error) {
	d.Version = Version
	payload, err := dsse.MarshalPayload(envelopeFormat, d, parsePayload)
	if err != nil {
		return nil, err
	}

	raw, err := envelopeFormat.Sign(payload, key)
	if err != nil {
		return raw, err
	}

	_, err = envelopeFormat.Parse(raw) // the size limit applies to the envelope
	return raw, err
}

// Read parses an envelope. It does not verify the signature. Refusals: TooLarge,
// UnsupportedVersion, Malformed.
func Read(raw []byte) (*SignedDocument, error) {
	d, envelope, err := dsse.Read(envelopeFormat, raw, parsePayload)
	if err != nil {
		return nil, err
	}

	return &SignedDocument{*d, envelope.Digest(), raw}, nil
}

func parsePayload(payload []byte) (*Document, error) {
	doc := new(Document)
	switch err := strictjson.UnmarshalVersioned(envelopeFormat.Name, payload, Version, doc); {
	case err != nil:
		return nil, err
	case len(doc.Access) > MaxAccessEntries:
		return nil, trust.Refuse(trust.TooLarge, "the province settings have %d access entries, must have at most %d",
			len(doc.Access), MaxAccessEntries)
	case !doc.Province.Valid() || doc.Number == 0:
		return nil, trust.BadField(envelopeFormat.Name, "the province must be valid and the number must be at least 1")
	}

	if err := access.CheckPrincipals(doc.Access); err != nil {
		return nil, trust.BadField(envelopeFormat.Name, "access%v", err)
	}

	return doc, nil
}

// A Pin says whose documents a node or a mirror accepts. A mirror may know only the key; the other
// fields are then empty.
type Pin struct {
	Key       *sm2sig.PublicKey
	Province  trust.Province
	ClusterID string
}

// Verify is Read for a document that pin.Key has signed for the pinned province and cluster.
// Refusals: TooLarge, Malformed, BadSignature.
func Verify(raw []byte, pin Pin) (*SignedDocument, error) {
	envelope, err := envelopeFormat.Parse(raw)
	if err != nil {
		return nil, err
	}

	// The signature is verified first, so that an outsider cannot make a node parse certificates.
	if _, err := envelope.Verify(PayloadType, []*sm2sig.PublicKey{pin.Key}, 1); err != nil {
		return nil, trust.Refuse(
			trust.BadSignature,
			"the province settings are not signed by the key that settingsKey names; "+
				"publish from this cluster's key directory, or install the bundles created by `hutong province pack`",
		)
	}

	doc, err := parsePayload(envelope.Payload)
	if err != nil {
		return nil, err
	}

	isOtherProvince := pin.Province != "" && doc.Province != pin.Province
	isOtherCluster := pin.ClusterID != "" && doc.Cluster != pin.ClusterID
	if isOtherProvince || isOtherCluster {
		return nil, trust.Refuse(
			trust.BadSignature,
			"the province settings are for cluster %.64q of %s, not for %q of %s; "+
				"publish from this cluster's key directory",
			doc.Cluster,
			doc.Province,
			pin.ClusterID,
			pin.Province,
		)
	}

	return &SignedDocument{*doc, envelope.Digest(), raw}, nil
}

// RemainingEntries returns the entries that no removal names.
func RemainingEntries(entries []access.Principal, removals []api.Removal) []access.Principal {
	removedEntryIDs := make(map[string]bool, len(removals))
	for _, r := range removals {
		removedEntryIDs[r.Entry] = true
	}

	return slices.DeleteFunc(
		slices.Clone(entries),
		func(p access.Principal) bool { return removedEntryIDs[p.EntryID()] },
	)
}
