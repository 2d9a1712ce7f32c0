package statuslog

import (
	"fmt"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// LifeType is the envelope's payload type of a sign of life.
const LifeType = "application/vnd.hutong.sign-of-life+json"

// MaxLifeBytes bounds an enveloped sign of life.
const MaxLifeBytes = 4 << 10

var lifeFormat = dsse.Format{Name: "sign of life", PayloadType: LifeType, MaxBytes: MaxLifeBytes}

// A SignOfLife is an authority's statement that the log has every change that its source had at Time (docs/formats/sign-of-life.md). It
// is never appended to the log.
type SignOfLife struct {
	Province  trust.Province `json:"province"`
	Authority string         `json:"authority"`
	// Epoch is the one that the authority's profile showed before the authority last compared its whole source with the log.
	Epoch uint64     `json:"epoch"`
	Time  trust.Time `json:"time"`  // when the read of the source began
	Batch uint64     `json:"batch"` // the highest batch number for which the sender has a receipt; 0: none
}

// Check validates s. Refusal: Malformed.
func (s *SignOfLife) Check() error {
	switch {
	case !s.Province.Valid():
		return trust.BadField("province", "%.20q is not a province code", string(s.Province))
	case s.Time <= 0 || s.Time > maxTime:
		return trust.BadField("time", "want a time in the years 1970 to 9999")
	}
	return checkAuthority(s.Authority)
}

// Sign returns s in an envelope, signed by a status key of the authority.
func (s *SignOfLife) Sign(key *sm2sig.PrivateKey) ([]byte, error) {
	payload, err := dsse.Payload(lifeFormat, s, readLifePayload)
	if err != nil {
		return nil, fmt.Errorf("signing a sign of life: %w", err)
	}
	return lifeFormat.Sign(payload, key)
}

// A SignedLife is a parsed sign of life: well-formed but not verified.
type SignedLife struct {
	SignOfLife
	envelope *dsse.Envelope
}

// ReadLife parses an enveloped sign of life. Refusals: TooLarge, Malformed.
func ReadLife(raw []byte) (*SignedLife, error) {
	s, envelope, err := dsse.Read(lifeFormat, raw, readLifePayload)
	if err != nil {
		return nil, err
	}
	return &SignedLife{*s, envelope}, nil
}

func readLifePayload(payload []byte) (*SignOfLife, error) {
	s := new(SignOfLife)
	if err := strictjson.Unmarshal(payload, s); err != nil {
		return nil, trust.Refuse(trust.Malformed, "sign of life: %v", err)
	}
	return s, s.Check()
}

// VerifyUnder returns the status key of the authority that signed s. It ignores the key's span; a Counter checks that. Refusal:
// BadSignature.
func (s *SignedLife) VerifyUnder(l *list.List) (trust.KeyID, error) {
	var keys []*sm2sig.PublicKey
	for i := range l.Anchors {
		if a := &l.Anchors[i]; a.Authority == s.Authority {
			for _, k := range a.StatusKeys {
				keys = append(keys, k.Key)
			}
		}
	}
	signers, err := s.envelope.Verify(LifeType, keys, 1)
	if err != nil {
		return trust.KeyID{}, trust.Refuse(trust.BadSignature, "no status key of the authority %.40q signed the sign of life", s.Authority)
	}
	return signers[0], nil
}
