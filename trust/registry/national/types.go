package national

import (
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry/pattern"
)

// PayloadType is the envelope's payload type of a national list.
const PayloadType = "application/vnd.hutong.national-list+json"

// FormatVersion is the only payload version that this package reads and writes.
const FormatVersion = 1

// MaxBytes is the size limit of an enveloped national list.
const MaxBytes = 2 << 20

// A List names the members of the federation and their keys. One list is in force at a time (see
// CheckFollows).
type List struct {
	Version  int        `json:"formatVersion"` // FormatVersion
	Sequence uint64     `json:"sequence"`      // starts at 1 and increases by exactly 1
	Issued   trust.Time `json:"issued"`
	// NextUpdate is the time after which the list is stale.
	NextUpdate trust.Time `json:"nextUpdate"`
	// Previous is the digest of the preceding list's payload. It is absent in list 1.
	Previous trust.Digest `json:"previous,omitzero"`
	// Operator is the display name of the publisher.
	Operator string `json:"operator"`
	// Keys are the coordinator's keys, with the role RoleNational.
	Keys []Key `json:"keys"`
	// Threshold is how many of Keys must sign.
	Threshold int `json:"threshold"`
	// Roots holds the DER certificates of the root CAs, and of single signers, which certify
	// nobody.
	Roots [][]byte `json:"roots"`
	// Provinces is in ascending order of Code.
	Provinces []Province `json:"provinces"`
	Policy    Policy     `json:"policy"`

	RevokedCertificates []RootCRL `json:"revokedCertificates,omitempty"` // what the roots have revoked

	// OutsideCodes describes the codes of ministries that have not joined, in ascending order of
	// id.
	OutsideCodes []pattern.OutsideCode `json:"outsideCodes,omitempty"`

	Catalogue Catalogue `json:"catalogue,omitempty"` // the names of credential types

	Extensions trust.Extensions `json:"extensions,omitzero"`
}

// Role determines which documents a key may sign.
type Role string

// The roles. A key appears once in a list, in one role of one province.
const (
	RoleNational Role = "national" // national lists
	RoleList     Role = "list"     // a province's trust lists
	RoleHead     Role = "head"     // a province's heads
)

// A Key is a public key with a proof that its holder intended it for this role.
type Key struct {
	Key   *sm2sig.PublicKey `json:"key"`   // base64 of the SubjectPublicKeyInfo DER
	Proof []byte            `json:"proof"` // DER signature by Key over KeyProofMessage(role, code)
}

// A RetiredKey is a former head key that was replaced without suspicion of theft. It signs nothing
// new, but the receipts that it signed can still be confirmed. A later list may drop it.
type RetiredKey struct {
	Key   *sm2sig.PublicKey `json:"key"`   // base64 of the SubjectPublicKeyInfo DER
	Until trust.Time        `json:"until"` // the latest time that a receipt under Key may state
}

// Status is the membership status of a province.
type Status string

// The statuses of a province.
const (
	Admitted  Status = "admitted"
	Suspended Status = "suspended"
	Withdrawn Status = "withdrawn"
)

// A Period is an earlier status of a province. Verdicts about the past need it.
type Period struct {
	Status Status     `json:"status"`
	Since  trust.Time `json:"since"`
	Reason string     `json:"reason,omitzero"`
}

// A Province is one member's entry.
type Province struct {
	Code   trust.Province `json:"code"`
	NameZH string         `json:"nameZh"`
	NameEN string         `json:"nameEn"`
	Status Status         `json:"status"`
	Since  trust.Time     `json:"since"`
	Reason string         `json:"reason,omitzero"`
	// History holds the past statuses, oldest first.
	History []Period `json:"history"`
	// LastHead is present if and only if the province is withdrawn.
	LastHead *HeadRef `json:"lastHead,omitzero"`
	// Compromised records the latest compromise of the province's keys. It is retained in later
	// epochs.
	Compromised *Compromise `json:"compromised,omitzero"`
	// ListKeys have the role RoleList.
	ListKeys      []Key `json:"listKeys"`
	ListThreshold int   `json:"listThreshold"`
	// HeadKeys have the role RoleHead.
	HeadKeys []Key `json:"headKeys"`
	// RetiredHeadKeys are used only to confirm receipts. The field is nil if there are none.
	RetiredHeadKeys []RetiredKey `json:"retiredHeadKeys,omitzero"`
	// Epoch only increases. A new epoch resets all numbers of the province.
	Epoch uint64 `json:"epoch"`
	// LogState is the state of the log at the start of the epoch.
	LogState *LogState `json:"logState,omitzero"`
	// Peers are the province's entry peers.
	Peers []Peer `json:"peers"`
	// Algorithms may contain SM2 and, for sealed documents, RS256.
	Algorithms []string `json:"algorithms"`
	// Types holds patterns of credential types. Each is an exact type, or a prefix ending in *.
	Types []string `json:"types"`
	// Authorities are the outside issuers that the province may list. Each is an exact code, or a
	// prefix ending in *.
	Authorities []string `json:"authorities,omitzero"`
	// SingleSigners allows the province to list signers that have no path to a root (see
	// list.Anchor.Single). It requires SingleSignersVersion.
	SingleSigners bool `json:"singleSigners,omitzero"`
	// Clocks overrides the clocks in the policy.
	Clocks *Clocks `json:"clocks,omitzero"`
	// CAKey certifies the TLCP key pairs of the province's nodes, and nothing else. It is used if
	// the coordinator has no root under which to certify that key.
	CAKey *sm2sig.PublicKey `json:"caKey,omitzero"`
	// CACertificate is the DER of its CA's certificate under the coordinator's own root. Only the
	// province's key directory uses it.
	CACertificate []byte `json:"caCertificate,omitzero"`
	API           *API   `json:"api,omitzero"`
	// CodeStarts are the starts of the codes for which its trust list may have patterns, in
	// ascending order.
	CodeStarts []pattern.Grant `json:"codeStarts,omitempty"`
}

// A HeadRef names one head of a province.
type HeadRef struct {
	Epoch    uint64       `json:"epoch"`
	Sequence uint64       `json:"sequence"`
	Digest   trust.Digest `json:"digest"`
}

// A LogState names one state of a status log.
type LogState struct {
	Size uint64       `json:"size"`
	Root trust.Digest `json:"root"`
}

// A Peer is a libp2p node: its peer id and its multiaddresses without the /p2p part.
type Peer struct {
	ID    string   `json:"id"`
	Addrs []string `json:"addrs"`
}

// Clocks are the durations, in whole seconds, that determine the freshness of a province's data.
type Clocks struct {
	HeadInterval int `json:"headInterval"` // a head is signed at least this often; default 30
	MaxHeadAge   int `json:"maxHeadAge"`   // a head older than this is stale; default 300
	Grace        int `json:"grace"`        // how long a verifier may choose to accept stale data; default 86400
}

// A Policy applies to all provinces.
type Policy struct {
	Clocks        Clocks `json:"clocks"`
	Skew          int    `json:"skew"`          // how many seconds in the future a signed time may be; default 60
	FormatVersion int    `json:"formatVersion"` // version of the rules for all signed formats; see NewestFormatVersion
}
