package statuslog

import (
	"fmt"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// HeartbeatType is the envelope's payload type of an issuer heartbeat.
const HeartbeatType = "application/vnd.hutong.issuer-heartbeat+json"

// HeartbeatVersion is the only payload version of an issuer heartbeat that this package reads and
// writes.
const HeartbeatVersion = 1

// MaxHeartbeatBytes bounds an enveloped issuer heartbeat.
const MaxHeartbeatBytes = 4 << 10

var heartbeatFormat = dsse.Format{Name: "issuer heartbeat", PayloadType: HeartbeatType, MaxBytes: MaxHeartbeatBytes}

// A source is one of the tables in which an authority keeps statuses. Each has its own heartbeats.
const (
	DefaultSource      = "main" // the name of a source unless another is specified
	MaxSources         = 16     // per authority
	maxSourceNameBytes = 16     // the connector puts the name into the source status code of its events
)

// A SourceAction makes a Heartbeat change the set of sources. Such a heartbeat promises nothing
// about the log.
type SourceAction string

// The actions.
const (
	AnnounceSource SourceAction = "announce" // the authority is overdue until this source sends a heartbeat
	RetireSource   SourceAction = "retire"   // the authority no longer waits for this source
)

// CheckSourceName validates the name of a source. Refusal: Malformed.
func CheckSourceName(name string) error {
	const alphabet = "abcdefghijklmnopqrstuvwxyz0123456789-"
	if name == "" || len(name) > maxSourceNameBytes || strings.Trim(name, alphabet) != "" {
		return trust.BadField("source", "must be a name of 1 to %d characters from a-z, 0-9 and -", maxSourceNameBytes)
	}

	return nil
}

// A Heartbeat is an authority's statement that the log has every change that one source had at Time
// (docs/formats/issuer-heartbeat.md). It is never appended to the log.
type Heartbeat struct {
	Version   int            `json:"formatVersion"` // 1
	Province  trust.Province `json:"province"`
	Authority string         `json:"authority"`
	Source    string         `json:"source"` // the source's name, such as main: 1 to 16 characters from a-z, 0-9 and -
	// Generation is the generation that the authority's profile showed before the authority last
	// compared its whole source with the log.
	Generation uint64     `json:"generation"`
	Time       trust.Time `json:"time"` // when the read of the source began
	// the highest batch number for which the sender has a receipt, or 0 if there is none
	Batch uint64 `json:"batch"`

	Action SourceAction `json:"action,omitzero"` // announce or retire; absent in an ordinary heartbeat
	// Instance is a fencing token. A sender that replaces another sender uses a higher value, and
	// the cluster then refuses the old sender's heartbeats. The default is 0.
	Instance uint64 `json:"instance,omitzero"`
}

// Check validates h. Refusals: UnsupportedVersion, Malformed.
func (h *Heartbeat) Check() error {
	if err := trust.CheckVersion(heartbeatFormat.Name, h.Version, HeartbeatVersion); err != nil {
		return err
	}

	switch {
	case !h.Province.Valid():
		return trust.BadField("province", "%.20q is not a province code", string(h.Province))
	case h.Time <= 0 || h.Time > maxTime:
		return trust.BadField("time", "must be a time in the years 1970 to 9999")
	case h.Action != "" && h.Action != AnnounceSource && h.Action != RetireSource:
		return trust.BadField("action", "must be announce, retire or absent")
	}

	if err := CheckSourceName(h.Source); err != nil {
		return err
	}

	return checkAuthority(h.Authority)
}

// Sign returns h in an envelope, signed by a status key of the authority.
func (h *Heartbeat) Sign(key *sm2sig.PrivateKey) ([]byte, error) {
	payload, err := dsse.MarshalPayload(heartbeatFormat, h, readHeartbeatPayload)
	if err != nil {
		return nil, fmt.Errorf("signing an issuer heartbeat: %w", err)
	}

	return heartbeatFormat.Sign(payload, key)
}

// A SignedHeartbeat is a parsed issuer heartbeat: well-formed but not verified.
type SignedHeartbeat struct {
	Heartbeat
	envelope *dsse.Envelope
}

// ReadHeartbeat parses an enveloped issuer heartbeat. Refusals: TooLarge, UnsupportedVersion,
// Malformed.
func ReadHeartbeat(raw []byte) (*SignedHeartbeat, error) {
	heartbeat, envelope, err := dsse.Read(heartbeatFormat, raw, readHeartbeatPayload)
	if err != nil {
		return nil, err
	}

	return &SignedHeartbeat{*heartbeat, envelope}, nil
}

func readHeartbeatPayload(payload []byte) (*Heartbeat, error) {
	heartbeat := new(Heartbeat)
	if err := strictjson.UnmarshalVersioned(heartbeatFormat.Name, payload, HeartbeatVersion, heartbeat); err != nil {
		return nil, err
	}

	return heartbeat, heartbeat.Check()
}

// VerifyUnder returns the status key of the authority that signed s. It ignores the key's span; a
// Counter checks that. Refusal: BadSignature.
func (s *SignedHeartbeat) VerifyUnder(trustList *list.List) (trust.KeyID, error) {
	var keys []*sm2sig.PublicKey
	for i := range trustList.Anchors {
		if a := &trustList.Anchors[i]; a.Authority == s.Authority {
			for _, k := range a.StatusKeys {
				keys = append(keys, k.Key)
			}
		}
	}

	signers, err := s.envelope.Verify(HeartbeatType, keys, 1)
	if err != nil {
		return trust.KeyID{}, trust.Refuse(trust.BadSignature,
			"the issuer heartbeat is not signed with a status key of authority %.40q", s.Authority)
	}

	return signers[0], nil
}
