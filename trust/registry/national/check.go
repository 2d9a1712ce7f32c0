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

// Limits of a list.
const (
	MaxProvinces   = 256
	MaxKeys        = 32  // per role and province; old and new signatures together fit in one envelope
	MaxRetiredKeys = 256 // of one province
	MaxRoots       = 64
	MaxTypes       = 1024 // patterns of one province
	MaxAuthorities = 1024 // patterns of one province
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
		FormatVersion: NewestFormat,
	}
}

// check validates the list, except for the key proofs, and returns its parsed roots.
func (l *List) check() ([]*certs.Certificate, error) {
	if err := l.checkHead(); err != nil {
		return nil, err
	}

	if err := l.Policy.check(); err != nil {
		return nil, err
	}

	if len(l.Provinces) > MaxProvinces {
		return nil, trust.BadField("provinces", "%d entries, want at most %d", len(l.Provinces), MaxProvinces)
	}

	for i := range l.Provinces {
		p := &l.Provinces[i]
		if i > 0 && l.Provinces[i-1].Code >= p.Code {
			return nil, trust.BadField(p.at(), "follows %s, want unique ascending codes", l.Provinces[i-1].Code)
		}

		if err := p.check(l); err != nil {
			return nil, err
		}
	}

	if err := l.checkPeersOnce(); err != nil {
		return nil, err
	}

	if err := l.checkRevoked(); err != nil {
		return nil, err
	}

	if err := pattern.CheckOutside("outsideCodes", l.OutsideCodes); err != nil {
		return nil, err
	}

	if err := l.Catalogue.check(); err != nil {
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

func (l *List) checkHead() error {
	switch {
	case l.Sequence < 1 || l.Sequence > strictjson.MaxInteger:
		return trust.BadField("sequence", "%d, want 1 to %d", l.Sequence, uint64(strictjson.MaxInteger))
	case l.Sequence == 1 && !l.Previous.IsZero():
		return trust.InconsistentField("previous", "is set in list 1, which has no predecessor")
	case l.Sequence > 1 && l.Previous.IsZero():
		return trust.InconsistentField("previous", "is missing in list %d", l.Sequence)
	case l.NextUpdate <= l.Issued:
		return trust.InconsistentField("nextUpdate", "%s is not after issued %s", l.NextUpdate, l.Issued)
	}

	return CheckText("operator", l.Operator)
}

func (p Policy) check() error {
	if p.FormatVersion < 1 || p.FormatVersion > maxFormat {
		return trust.BadField("policy.formatVersion", "%d, want 1 to %d", p.FormatVersion, maxFormat)
	}

	if p.Skew < 1 || p.Skew > maxSkew {
		return trust.BadField("policy.skew", "%d s, want 1 to %d", p.Skew, maxSkew)
	}

	return p.Clocks.check("policy.clocks")
}

func (c Clocks) check(at string) error {
	switch {
	case c.HeadInterval < 1 || c.HeadInterval > maxHeadInterval:
		return trust.BadField(at+".headInterval", "%d s, want 1 to %d", c.HeadInterval, maxHeadInterval)
	case c.MaxHeadAge < 1 || c.MaxHeadAge > maxMaxHeadAge:
		return trust.BadField(at+".maxHeadAge", "%d s, want 1 to %d", c.MaxHeadAge, maxMaxHeadAge)
	case c.MaxHeadAge <= c.HeadInterval:
		return trust.InconsistentField(at, "maxHeadAge %d s is not above headInterval %d s", c.MaxHeadAge, c.HeadInterval)
	case c.Grace < 0 || c.Grace > maxGrace:
		return trust.BadField(at+".grace", "%d s, want 0 to %d", c.Grace, maxGrace)
	}

	return nil
}

// checkPeersOnce rejects a peer listed in two provinces, which could act for both.
func (l *List) checkPeersOnce() error {
	owner := make(map[string]trust.Province)
	for i := range l.Provinces {
		p := &l.Provinces[i]
		for _, peer := range p.Peers {
			if other, ok := owner[peer.ID]; ok {
				return trust.InconsistentField(p.at()+".peers", "peer %s also appears in %s", peer.ID, other)
			}

			owner[peer.ID] = p.Code
		}
	}

	return nil
}

func (l *List) parseRoots() ([]*certs.Certificate, error) {
	if len(l.Roots) > MaxRoots {
		return nil, trust.BadField("roots", "%d certificates, want at most %d", len(l.Roots), MaxRoots)
	}

	roots := make([]*certs.Certificate, len(l.Roots))
	for i, der := range l.Roots {
		at := fmt.Sprintf("roots[%d]", i)
		for j := range i {
			if bytes.Equal(der, l.Roots[j]) {
				return nil, trust.BadField(at, "the same certificate as roots[%d]", j)
			}
		}

		root, err := certs.Parse(der)
		if err != nil {
			return nil, trust.BadField(at, "%v", err)
		}

		roots[i] = root
	}

	return roots, nil
}

// checkKeys checks the thresholds and that each key appears only once in the list.
func (l *List) checkKeys() error {
	place := make(map[trust.KeyID]string)
	once := func(at string, i int, key *sm2sig.PublicKey) error {
		here := fmt.Sprintf("%s[%d]", at, i)
		if other, ok := place[key.ID()]; ok {
			return trust.InconsistentField(here, "key %s also appears in %s", key.ID().Short(), other)
		}

		place[key.ID()] = here
		return nil
	}

	err := l.eachGroup(func(at string, keys []Key, threshold int, _ Role, _ trust.Province) error {
		if len(keys) < 1 || len(keys) > MaxKeys {
			return trust.BadField(at, "%d keys, want 1 to %d", len(keys), MaxKeys)
		}

		if threshold < 1 || threshold > len(keys) {
			return trust.InconsistentField(at, "threshold %d with %d keys, want 1 to %d", threshold, len(keys), len(keys))
		}

		for i, k := range keys {
			if err := once(at, i, k.Key); err != nil {
				return err
			}
		}

		return nil
	})
	if err != nil {
		return err
	}

	for i := range l.Provinces {
		retired := l.Provinces[i].RetiredHeadKeys
		at := l.Provinces[i].at() + ".retiredHeadKeys"
		if len(retired) > MaxRetiredKeys {
			return trust.BadField(at, "%d keys, want 1 to %d", len(retired), MaxRetiredKeys)
		}

		for j, k := range retired {
			if err := once(at, j, k.Key); err != nil {
				return err
			}
		}
	}

	return nil
}

// checkProofs verifies each key's proof for its role and province.
func (l *List) checkProofs() error {
	return l.eachGroup(func(at string, keys []Key, _ int, role Role, code trust.Province) error {
		for i, k := range keys {
			if !k.Proves(role, code) {
				return trust.Refuse(trust.BadSignature, "%s[%d]: key %s is not proved for role %s of %q",
					at, i, k.Key.ID().Short(), role, code)
			}
		}

		return nil
	})
}

// eachGroup calls group with the keys of each role, until one returns an error.
func (l *List) eachGroup(group func(at string, keys []Key, threshold int, role Role, code trust.Province) error) error {
	if err := group("keys", l.Keys, l.Threshold, RoleNational, ""); err != nil {
		return err
	}

	for i := range l.Provinces {
		p := &l.Provinces[i]
		if err := group(p.at()+".listKeys", p.ListKeys, p.ListThreshold, RoleList, p.Code); err != nil {
			return err
		}

		if err := group(p.at()+".headKeys", p.HeadKeys, 1, RoleHead, p.Code); err != nil {
			return err
		}
	}

	return nil
}

// emptyRoot is the root of an empty log: the SM3 of the empty string.
var emptyRoot = sm3.Sum()

// Check rejects a state whose root and size contradict each other. The refusal's detail starts with at.
func (s LogState) Check(at string) error {
	switch {
	case s.Root.IsZero():
		return trust.BadField(at+".root", "is zero")
	case s.Size == 0 && s.Root != emptyRoot:
		return trust.InconsistentField(at, "root %s with size 0, want %s, the SM3 of the empty string",
			s.Root.Short(), emptyRoot.Short())
	case s.Size > 0 && s.Root == emptyRoot:
		return trust.InconsistentField(at, "the root of an empty log with size %d", s.Size)
	}

	return nil
}
