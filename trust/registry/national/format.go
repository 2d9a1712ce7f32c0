package national

import (
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

// NewestFormatVersion is the highest policy.formatVersion that this program implements. It
// implements all lower ones too. The rules of a version never change. New rules need a higher
// number, which the national list activates for all provinces at once (docs/spec.md, rule F4).
const NewestFormatVersion = 2

// SingleSignersVersion is the first format version in which a province may list its own single
// signers.
const SingleSignersVersion = 2

// formatVersionLimit bounds policy.formatVersion to catch typing errors.
const formatVersionLimit = 1000

// Limits holds the limits of a national list that depend on its format version.
type Limits struct {
	Roots            int // including the single signers among them
	Authorities      int // patterns of one province
	CatalogueEntries int
}

// LimitsOf returns the limits of a format version. A version above NewestFormatVersion has the
// limits of the newest one.
func LimitsOf(formatVersion int) Limits {
	if formatVersion < 2 {
		return Limits{Roots: 64, Authorities: 1024, CatalogueEntries: 2048}
	}

	return Limits{Roots: 256, Authorities: 4096, CatalogueEntries: 4096}
}

// Limits returns the limits of the format version that the list puts in force.
func (l *List) Limits() Limits { return LimitsOf(l.Policy.FormatVersion) }

// CheckImplemented returns an UnsupportedVersion refusal if the list puts a format version in force
// that this program does not implement.
func (l *List) CheckImplemented() error { return checkImplemented(l.Policy.FormatVersion) }

func checkImplemented(formatVersion int) error {
	if formatVersion <= NewestFormatVersion {
		return nil
	}

	return trust.Refuse(trust.UnsupportedVersion,
		"the national list puts format version %d in force, but this program reads only up to version %d; install a newer release",
		formatVersion, NewestFormatVersion)
}

// explainUnreadable returns the error for a payload that was refused with readErr. The rules of a
// later format version are unknown, so its lists call for an upgrade and are not reported as
// malformed.
func explainUnreadable(payload []byte, readErr error) error {
	version := peekFormatVersion(payload)
	if version > NewestFormatVersion && version <= formatVersionLimit {
		return checkImplemented(version)
	}

	return readErr
}

// peekFormatVersion returns the policy.formatVersion of a payload of any format version, or 0 if it
// has none. It ignores unknown members, so the result must never decide whether a list is accepted.
func peekFormatVersion(payload []byte) int {
	var list struct {
		Policy struct {
			FormatVersion int `json:"formatVersion"`
		} `json:"policy"`
	}
	if strictjson.UnmarshalResponse(payload, &list) != nil {
		return 0
	}

	return list.Policy.FormatVersion
}

// FormatVersionOf returns the format version that an enveloped list puts in force, or 0 if raw is
// not a national list. It neither validates nor verifies the list.
func FormatVersionOf(raw []byte) int {
	envelope, err := envelopeFormat.Parse(raw)
	if err != nil {
		return 0
	}

	return peekFormatVersion(envelope.Payload)
}

// TruncateAfterRaise returns the enveloped lists of chain up to and including the first one that
// raises the format version above formerVersion, which is the version in force before chain. It
// returns all of them if there is no such list.
//
// A reader refuses all lists of a message or command if it cannot read one. An older reader would
// then never accept the list that tells it to upgrade, so that list must be the last.
func TruncateAfterRaise(chain [][]byte, formerVersion int) [][]byte {
	for i := range len(chain) - 1 {
		if FormatVersionOf(chain[i]) > formerVersion {
			return chain[:i+1]
		}
	}

	return chain
}

// CheckReadableAfter returns a Malformed refusal if d raises the format version of prev and already
// uses the members or limits of the new version (rule F4). An older reader could not accept such a
// list, and so would never learn that it needs an upgrade.
func (d *Document) CheckReadableAfter(prev *Document) error {
	formerVersion := prev.Policy.FormatVersion
	if d.Policy.FormatVersion <= formerVersion {
		return nil
	}

	underFormerVersion := d.List
	underFormerVersion.Policy.FormatVersion = formerVersion
	_, err := underFormerVersion.validate()
	if refusal, isRefused := trust.AsRefusal(err); isRefused {
		return trust.Refuse(trust.Malformed,
			"national list %d raises the format version, so it must still be valid under version %d; publish it first, and make this change in the next list: %s",
			d.Sequence, formerVersion, refusal.Detail)
	}

	return err
}
