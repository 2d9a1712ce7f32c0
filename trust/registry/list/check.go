package list

import (
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/characters"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/registry/pattern"
)

// Limits of a list. Its size is limited first, by MaxBytes.
const (
	MaxAnchors         = 100_000
	MaxIDBytes         = 64
	MaxSubjects        = 65_536 // of one anchor
	MaxCredentialTypes = 4_096  // of one anchor
	MaxFormats         = 16     // of one anchor
	MaxFormatBytes     = 16
	MaxStatusKeys      = 64 // of one anchor, and of the operator
	MaxHistory         = 1_024
	MaxSupplyPoints    = 64
	MaxURLBytes        = 512
	maxSubjectBytes    = 64
)

func (l *List) validate() error {
	if err := l.checkHeader(); err != nil {
		return err
	}

	if err := l.checkSubjectKeys(); err != nil {
		return err
	}

	if err := checkSupplyPoints(l.SupplyPoints); err != nil {
		return err
	}

	if err := national.CheckPeers("peers", l.Peers); err != nil {
		return err
	}

	if err := pattern.CheckPatterns("codes", l.Codes); err != nil {
		return err
	}

	if err := checkCounterFields(l.Counter); err != nil {
		return err
	}

	if err := l.Extensions.Check(); err != nil {
		return err
	}

	if err := checkSet("completeTypes", l.CompleteTypes, MaxCredentialTypes, national.IsValidType); err != nil {
		return err
	}

	if err := checkSet("openedTypes", l.OpenedTypes, MaxCredentialTypes, national.IsValidType); err != nil {
		return err
	}

	if len(l.Anchors) > MaxAnchors {
		return trust.BadField("anchors", "has %d entries, must have at most %d", len(l.Anchors), MaxAnchors)
	}

	fieldPathsByKey := make(map[trust.KeyID]string)
	if err := checkStatusKeys("operatorStatusKeys", l.OperatorStatusKeys, fieldPathsByKey); err != nil {
		return err
	}

	for i := range l.Anchors {
		anchor := &l.Anchors[i]
		if i > 0 && l.Anchors[i-1].ID >= anchor.ID {
			return trust.BadField(anchor.fieldPath(), "follows %.64q, but ids must be unique and in ascending order",
				l.Anchors[i-1].ID)
		}

		if err := anchor.validate(); err != nil {
			return err
		}

		if err := checkStatusKeys(anchor.fieldPath()+".statusKeys", anchor.StatusKeys, fieldPathsByKey); err != nil {
			return err
		}

		if err := anchor.checkCRLs(); err != nil {
			return err
		}
	}

	if k := l.EncryptionKey; k != nil && fieldPathsByKey[k.ID()] != "" {
		return trust.InconsistentField("encryptionKey", "also appears in %s", fieldPathsByKey[k.ID()])
	}

	return nil
}

func (l *List) checkHeader() error {
	switch {
	case !l.Province.Valid():
		return trust.BadField("province", "invalid value %.20q", l.Province)
	case l.Epoch < 1:
		return trust.BadField("epoch", "is 0, must be at least 1")
	case l.Number < 1 || l.Number > strictjson.MaxInteger:
		return trust.BadField("version", "is %d, must be 1 to %d", l.Number, uint64(strictjson.MaxInteger))
	case l.Number == 1 && !l.Previous.IsZero():
		return trust.InconsistentField("previous", "must not be set in list 1, the first of its epoch")
	case l.Number > 1 && l.Previous.IsZero():
		return trust.InconsistentField("previous", "is missing in list %d", l.Number)
	case l.NextUpdate <= l.Issued:
		return trust.InconsistentField("nextUpdate", "%s must be after the issue time %s", l.NextUpdate, l.Issued)
	}

	return nil
}

// checkSupplyPoints checks the syntax of the addresses. It does not resolve them.
func checkSupplyPoints(points []string) error {
	if len(points) > MaxSupplyPoints {
		return trust.BadField("supplyPoints", "has %d entries, must have at most %d", len(points), MaxSupplyPoints)
	}

	for i, point := range points {
		path := fmt.Sprintf("supplyPoints[%d]", i)
		if len(point) > MaxURLBytes {
			return trust.BadField(path, "size is %d bytes, must be at most %d", len(point), MaxURLBytes)
		}

		if !characters.IsHTTPSURL(point) {
			return trust.BadField(path,
				"invalid address %.100q: must be an https URL without user information or a fragment", point)
		}

		if slices.Contains(points[:i], point) {
			return trust.BadField(path, "%.100q appears twice", point)
		}
	}

	return nil
}

// checkStatusKeys checks spans and rejects duplicates: a key listed twice could sign for two
// authorities.
func checkStatusKeys(path string, keys []StatusKey, fieldPathsByKey map[trust.KeyID]string) error {
	if len(keys) > MaxStatusKeys {
		return trust.BadField(path, "has %d keys, must have at most %d", len(keys), MaxStatusKeys)
	}

	for i, k := range keys {
		if k.Until != nil && k.From >= *k.Until {
			return trust.InconsistentField(fmt.Sprintf("%s[%d]", path, i), "from (%d) must be less than until (%d)",
				k.From, *k.Until)
		}

		if otherPath, ok := fieldPathsByKey[k.Key.ID()]; ok {
			return trust.InconsistentField(fmt.Sprintf("%s[%d]", path, i), "key %s also appears in %s",
				k.Key.ID().Short(), otherPath)
		}

		fieldPathsByKey[k.Key.ID()] = path
	}

	return nil
}

func isValidID(s string) bool {
	return characters.ConsistsOf(s, characters.Digits+characters.Lower+".-", MaxIDBytes)
}

func isValidFormat(s string) bool {
	return characters.ConsistsOf(s, characters.Alphanumeric+".-+", MaxFormatBytes)
}

// isValidSubject accepts an organization code as found in certificates, or an SM3 digest in
// hexadecimal.
func isValidSubject(s string) bool {
	return characters.ConsistsOf(s, characters.Alphanumeric+"-", maxSubjectBytes)
}
