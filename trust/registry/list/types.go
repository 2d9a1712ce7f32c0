package list

import (
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/registry/pattern"
)

// PayloadType is the envelope's payload type of a trust list.
const PayloadType = "application/vnd.hutong.trust-list+json"

// FormatVersion is the only payload version that this package reads and writes.
const FormatVersion = 1

// MaxBytes is the size limit of an enveloped trust list. An anchor with a real certificate takes
// about 2 KiB of the envelope, so the limit has room for nearly MaxAnchors of them.
const MaxBytes = 192 << 20

// A List states which authority of a province may issue which credential type under which certificate.
type List struct {
	Version    int            `json:"formatVersion"` // FormatVersion
	Province   trust.Province `json:"province"`
	Epoch      uint64         `json:"epoch"`   // of the province's national entry
	Number     uint64         `json:"version"` // starts at 1 in each epoch and increases by at least 1
	Issued     trust.Time     `json:"issued"`
	NextUpdate trust.Time     `json:"nextUpdate"`
	// Previous is the digest of the preceding list. It is absent in the first list of an epoch.
	Previous trust.Digest `json:"previous,omitzero"`
	// Anchors is in ascending order of ID.
	Anchors            []Anchor     `json:"anchors"`
	OperatorStatusKeys []StatusKey  `json:"operatorStatusKeys"`
	SubjectKeyDigest   trust.Digest `json:"subjectKeyDigest,omitzero"` // SM3 of the province's subject key
	// EarlierSubjectKeys are the SM3 digests of the previous subject keys, oldest first. Subjects
	// derived from them remain in use.
	EarlierSubjectKeys []trust.Digest  `json:"earlierSubjectKeys,omitempty"`
	SupplyPoints       []string        `json:"supplyPoints"` // HTTPS addresses, for verifiers
	Peers              []national.Peer `json:"peers"`        // day-to-day peers
	// EncryptionKey is the key to which queries and answers are encrypted (docs/formats/query.md).
	// Without it, the province can neither send nor answer queries.
	EncryptionKey *sm2sig.PublicKey `json:"encryptionKey,omitzero"`
	// ApprovalAbove is the number of reversible changes a day that the cluster signs for one
	// authority without a second officer. All other changes need a second officer. Zero means that
	// no change does.
	ApprovalAbove uint32 `json:"approvalAbove,omitzero"`
	// CompleteTypes are the credential types of which the province has listed all issuers among its
	// own authorities. A credential of such a type from an unlisted issuer is invalid.
	CompleteTypes []string `json:"completeTypes,omitempty"`
	// OpenedTypes are the sensitive types to which the province nevertheless applies its general
	// settings (see registry.View.IsTypeClosed).
	OpenedTypes []string `json:"openedTypes,omitempty"`
	// Counter lists the fields that a service counter sees without asking, in ascending order of
	// type. A type without an entry has none.
	Counter []CounterFields `json:"counter,omitempty"`
	// Codes are the shapes of the province's own codes, in ascending order of id. A pattern whose
	// start is not granted does not count.
	Codes []pattern.Pattern `json:"codes,omitempty"`

	Extensions trust.Extensions `json:"extensions,omitzero"`
}

// Role is a purpose of an anchor's certificate.
type Role string

// The roles of an anchor.
const (
	RoleCA        Role = "ca" // an intermediate CA: it links other anchors to a national root, and covers no signer
	RoleIssuer    Role = "issuer"
	RoleCopyMaker Role = "copyMaker" // seals annotated copies of its authority's credentials, and nothing else
	RoleSealMaker Role = "sealMaker"
	RoleTimestamp Role = "timeStamp"
)

// Status is the status of an anchor.
type Status string

// The statuses of an anchor.
const (
	Granted   Status = "granted"
	Suspended Status = "suspended"
	Withdrawn Status = "withdrawn"
)

// SignerKind says who signs an authority's status batches.
type SignerKind string

// The two kinds of signer.
const (
	SignerSelf     SignerKind = "self"     // the authority, with a key of StatusKeys
	SignerOperator SignerKind = "operator" // the cluster, with a key of OperatorStatusKeys
)

// Coverage says whether an authority's changes of status reach the province's status log.
type Coverage struct {
	Kind  CoverageKind `json:"kind"`
	Since trust.Time   `json:"since,omitzero"` // with CoverageLog, the time from which the log is complete
	// Interval is the authority's heartbeat interval, in seconds: its latest heartbeat must never
	// be older than this. Zero means that no heartbeats are required.
	Interval uint32 `json:"interval,omitzero"`
	// PositiveSince is the start of positive coverage: from then on the log has an event for every
	// licence, so a licence without one is not known to be in force. Writers start to list licences
	// as soon as it is set. It is allowed only with CoverageLog.
	PositiveSince trust.Time `json:"positiveSince,omitzero"`
}

// IsPositiveAt reports whether positive coverage has started at the time t.
func (c Coverage) IsPositiveAt(t trust.Time) bool {
	return !c.PositiveSince.IsZero() && t >= c.PositiveSince
}

// CoverageKind is log or none.
type CoverageKind string

// The kinds of coverage.
const (
	CoverageLog  CoverageKind = "log"
	CoverageNone CoverageKind = "none"
)

// A StatusKey may sign status batches at the log positions [From, Until). It is never removed from
// the list.
type StatusKey struct {
	Key   *sm2sig.PublicKey `json:"key"`
	From  uint64            `json:"from"`
	Until *uint64           `json:"until,omitzero"` // nil if the span is open-ended
}

// A Period is an earlier status of an anchor.
type Period struct {
	Status Status     `json:"status"`
	Since  trust.Time `json:"since"`
	Reason string     `json:"reason,omitzero"`
}

// An Anchor grants one certificate some roles for some credential types. Several anchors may share
// an authority.
type Anchor struct {
	ID        string `json:"id"`        // unique in the list forever, 1–64 of [a-z0-9.-]
	Name      string `json:"name"`      // display name
	Authority string `json:"authority"` // 统一社会信用代码
	Roles     []Role `json:"roles"`
	// Certificate is a CA or end-entity certificate in DER.
	Certificate []byte `json:"certificate"`
	// Single marks an end-entity certificate for which the province itself vouches, so that it needs
	// no path to a root. It requires national.Province.SingleSigners. The mark is explicit because
	// removing a compromised root would otherwise turn its signers into single signers.
	Single bool `json:"single,omitzero"`
	// Subjects lists whom a CA covers, by organization code or by the hexadecimal SM3 of the
	// subject name. Only a CA may have subjects, and a CA without any covers nobody.
	Subjects         []string   `json:"subjects"`
	CredentialTypes  []string   `json:"credentialTypes"`
	Formats          []string   `json:"formats"` // "HT1", "OFD", …
	Status           Status     `json:"status"`
	Since            trust.Time `json:"since"`
	Reason           string     `json:"reason,omitzero"`
	CompromisedSince trust.Time `json:"compromisedSince,omitzero"`
	// LastTrustedIndex is a log position. It is present if and only if CompromisedSince is set.
	LastTrustedIndex *uint64     `json:"lastTrustedIndex,omitzero"`
	StatusKeys       []StatusKey `json:"statusKeys"`
	StatusSigner     SignerKind  `json:"statusSigner"`
	StatusCoverage   Coverage    `json:"statusCoverage"`
	// CRLs holds the addresses from which the province fetches the CRLs of the certificate's CA.
	CRLs []string `json:"crls,omitempty"`
	// History holds the past statuses, oldest first.
	History []Period `json:"history"`
}
