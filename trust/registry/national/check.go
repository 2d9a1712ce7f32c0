package national

import (
	"bytes"
	"fmt"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/registry/pattern"
)

// Limits of a list in every format version. See also LimitsOf.
const (
	MaxProvinces   = 256
	MaxKeys        = 32   // per role and province; old and new signatures together fit in one envelope
	MaxRetiredKeys = 256  // of one province
	MaxTypes       = 1024 // patterns of one province
	MaxHistory     = 1024 // past statuses of one entry
)

// Limits of the policy, in seconds. They are wide and catch only typing errors.
const (
	maxHeadInterval = 60 * 60
	maxMaxHeadAge   = 7 * 24 * 60 * 60
	maxGrace        = 366 * 24 * 60 * 60
	maxSkew         = 60 * 60
)

// DefaultPolicy returns the defaults: a head every 30 s, stale after 5 min, a grace of 24 h, a
// clock skew of 60 s and the newest format.
func DefaultPolicy() Policy {
	return Policy{
		Clocks:        Clocks{HeadInterval: 30, MaxHeadAge: 300, Grace: 86400},
		Skew:          60,
		FormatVersion: NewestFormatVersion,
	}
}

// validate validates the list, except for the key proofs, and returns its parsed roots.
func (l *List) validate() ([]*certs.Certificate, error) {
	if err := l.checkHeader(); err != nil {
		return nil, err
	}

	if err := l.Policy.validate(); err != nil {
		return nil, err
	}

	if len(l.Provinces) > MaxProvinces {
		return nil, trust.BadField("provinces", "has %d entries, must have at most %d", len(l.Provinces), MaxProvinces)
	}

	for i := range l.Provinces {
		p := &l.Provinces[i]
		if i > 0 && l.Provinces[i-1].Code >= p.Code {
			return nil, trust.BadField(p.fieldPath(), "follows %s, but codes must be unique and in ascending order",
				l.Provinces[i-1].Code)
		}

		if err := p.validate(l); err != nil {
			return nil, err
		}
	}

	if err := l.checkPeersUnique(); err != nil {
		return nil, err
	}

	if err := l.checkRootCRLs(); err != nil {
		return nil, err
	}

	if err := pattern.CheckOutsideCodes("outsideCodes", l.OutsideCodes); err != nil {
		return nil, err
	}

	if err := l.Catalogue.validate(l.Limits().CatalogueEntries); err != nil {
		return nil, err
	}

	if err := l.Extensions.Check(); err != nil {
		return nil, err
	}

	roots, err := l.parseRoots()
	if err != nil {
		return nil, err
	}

	return roots, l.checkKeys()
}

func (l *List) checkHeader() error {
	switch {
	case l.Sequence < 1 || l.Sequence > strictjson.MaxInteger:
		return trust.BadField("sequence", "is %d, must be 1 to %d", l.Sequence, uint64(strictjson.MaxInteger))
	case l.Sequence == 1 && !l.Previous.IsZero():
		return trust.InconsistentField("previous", "must not be set in list 1, which has no predecessor")
	case l.Sequence > 1 && l.Previous.IsZero():
		return trust.InconsistentField("previous", "is missing in list %d", l.Sequence)
	case l.NextUpdate <= l.Issued:
		return trust.InconsistentField("nextUpdate", "%s must be after the issue time %s", l.NextUpdate, l.Issued)
	}

	return CheckText("operator", l.Operator)
}

func (p Policy) validate() error {
	if p.FormatVersion < 1 || p.FormatVersion > formatVersionLimit {
		return trust.BadField("policy.formatVersion", "is %d, must be 1 to %d", p.FormatVersion, formatVersionLimit)
	}

	if p.Skew < 1 || p.Skew > maxSkew {
		return trust.BadField("policy.skew", "is %d s, must be 1 to %d", p.Skew, maxSkew)
	}

	return p.Clocks.validate("policy.clocks")
}

func (c Clocks) validate(path string) error {
	switch {
	case c.HeadInterval < 1 || c.HeadInterval > maxHeadInterval:
		return trust.BadField(path+".headInterval", "is %d s, must be 1 to %d", c.HeadInterval, maxHeadInterval)
	case c.MaxHeadAge < 1 || c.MaxHeadAge > maxMaxHeadAge:
		return trust.BadField(path+".maxHeadAge", "is %d s, must be 1 to %d", c.MaxHeadAge, maxMaxHeadAge)
	case c.MaxHeadAge <= c.HeadInterval:
		return trust.InconsistentField(path, "maxHeadAge (%d s) must be greater than headInterval (%d s)",
			c.MaxHeadAge, c.HeadInterval)
	case c.Grace < 0 || c.Grace > maxGrace:
		return trust.BadField(path+".grace", "is %d s, must be 0 to %d", c.Grace, maxGrace)
	}

	return nil
}

// checkPeersUnique rejects a peer listed in two provinces, which could act for both.
func (l *List) checkPeersUnique() error {
	provinceByPeer := make(map[string]trust.Province)
	for i := range l.Provinces {
		p := &l.Provinces[i]
		for _, peer := range p.Peers {
			if otherProvince, ok := provinceByPeer[peer.ID]; ok {
				return trust.InconsistentField(p.fieldPath()+".peers", "peer %s also appears in %s",
					peer.ID, otherProvince)
			}

			provinceByPeer[peer.ID] = p.Code
		}
	}

	return nil
}

func (l *List) parseRoots() ([]*certs.Certificate, error) {
	if maxRoots := l.Limits().Roots; len(l.Roots) > maxRoots {
		return nil, trust.BadField("roots", "has %d certificates, must have at most %d", len(l.Roots), maxRoots)
	}

	roots := make([]*certs.Certificate, len(l.Roots))
	for i, der := range l.Roots {
		path := fmt.Sprintf("roots[%d]", i)
		for j := range i {
			if bytes.Equal(der, l.Roots[j]) {
				return nil, trust.BadField(path, "is a duplicate of roots[%d]", j)
			}
		}

		root, err := certs.Parse(der)
		if err != nil {
			return nil, trust.BadField(path, "%v", err)
		}

		roots[i] = root
	}

	return roots, nil
}

// checkKeys checks the thresholds and that each key appears only once in the list.
func (l *List) checkKeys() error {
	fieldPathsByKey := make(map[trust.KeyID]string)
	checkUnique := func(path string, i int, key *sm2sig.PublicKey) error {
		keyPath := fmt.Sprintf("%s[%d]", path, i)
		if otherPath, ok := fieldPathsByKey[key.ID()]; ok {
			return trust.InconsistentField(keyPath, "key %s also appears in %s", key.ID().Short(), otherPath)
		}

		fieldPathsByKey[key.ID()] = keyPath
		return nil
	}

	err := l.forEachKeyGroup(func(path string, keys []Key, threshold int, _ Role, _ trust.Province) error {
		if len(keys) < 1 || len(keys) > MaxKeys {
			return trust.BadField(path, "has %d keys, must have 1 to %d", len(keys), MaxKeys)
		}

		if threshold < 1 || threshold > len(keys) {
			return trust.InconsistentField(path, "threshold is %d with %d keys, must be 1 to %d",
				threshold, len(keys), len(keys))
		}

		for i, k := range keys {
			if err := checkUnique(path, i, k.Key); err != nil {
				return err
			}
		}

		return nil
	})
	if err != nil {
		return err
	}

	for i := range l.Provinces {
		retiredKeys := l.Provinces[i].RetiredHeadKeys
		path := l.Provinces[i].fieldPath() + ".retiredHeadKeys"
		if len(retiredKeys) > MaxRetiredKeys {
			return trust.BadField(path, "has %d keys, must have 1 to %d", len(retiredKeys), MaxRetiredKeys)
		}

		for j, k := range retiredKeys {
			if err := checkUnique(path, j, k.Key); err != nil {
				return err
			}
		}
	}

	return nil
}

// checkKeyProofs verifies each key's proof for its role and province.
func (l *List) checkKeyProofs() error {
	return l.forEachKeyGroup(func(path string, keys []Key, _ int, role Role, province trust.Province) error {
		for i, k := range keys {
			if !k.HasValidProof(role, province) {
				return trust.Refuse(trust.BadSignature, "%s[%d]: key %s has no valid proof for role %s of %q",
					path, i, k.Key.ID().Short(), role, province)
			}
		}

		return nil
	})
}

// forEachKeyGroup calls visit with the keys of each role, and stops at the first error.
func (l *List) forEachKeyGroup(
	visit func(path string, keys []Key, threshold int, role Role, province trust.Province) error,
) error {
	if err := visit("keys", l.Keys, l.Threshold, RoleNational, ""); err != nil {
		return err
	}

	for i := range l.Provinces {
		p := &l.Provinces[i]
		if err := visit(p.fieldPath()+".listKeys", p.ListKeys, p.ListThreshold, RoleList, p.Code); err != nil {
			return err
		}

		if err := visit(p.fieldPath()+".headKeys", p.HeadKeys, 1, RoleHead, p.Code); err != nil {
			return err
		}
	}

	return nil
}

// emptyRoot is the root of an empty log: the SM3 of the empty string.
var emptyRoot = sm3.Sum()

// Check rejects a state whose root and size contradict each other. The refusal's detail starts with
// path.
func (s LogState) Check(path string) error {
	switch {
	case s.Root.IsZero():
		return trust.BadField(path+".root", "must not be zero")
	case s.Size == 0 && s.Root != emptyRoot:
		return trust.InconsistentField(path,
			"root is %s, but a log of size 0 must have root %s, the SM3 digest of the empty string",
			s.Root.Short(), emptyRoot.Short())
	case s.Size > 0 && s.Root == emptyRoot:
		return trust.InconsistentField(path, "the root is that of an empty log, but the size is %d", s.Size)
	}

	return nil
}
