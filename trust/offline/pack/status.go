package pack

import (
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/offline/pack/golomb"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/status/tokenstatus"
	"github.com/hutong-project/hutong/trust/verdict"
)

// SetKinds are the kinds of subjects that a pack has sets of.
var SetKinds = []statuslog.Kind{statuslog.KindCredential, statuslog.KindCertificate, statuslog.KindSeal}

// statuses implements registry.StatusReader with the sets of a pack.
type statuses map[trust.Province]*status

// A status replaces the log of one province.
type status struct {
	authorities []string // empty means all
	count       int      // subjects in all sets
	sets        map[setKey]golomb.Set
	crls        []CRL
	lists       map[string]*tokenstatus.List // by address
}

type setKey struct {
	authority string
	kind      statuslog.Kind
}

func readStatus(p *Province, held *registry.Province) (_ *status, err error) {
	s := &status{authorities: p.Authorities, crls: p.CRLs, sets: map[setKey]golomb.Set{}, lists: map[string]*tokenstatus.List{}}
	for _, set := range p.Sets {
		key := setKey{set.Authority, set.Kind}
		if _, twice := s.sets[key]; twice || !slices.Contains(SetKinds, set.Kind) {
			return nil, trust.Refuse(trust.Malformed, "offline pack: a set appears twice or has the wrong kind")
		}
		if s.sets[key], err = golomb.Decode(set.Count, set.Code); err != nil {
			return nil, err
		}
		s.count += int(set.Count)
	}
	for _, raw := range p.StatusLists {
		if token := held.ReadStatusList(raw); token != nil { // like a node, ignore a list whose signer is no longer authorized
			s.lists[token.Address] = &token.List
		}
	}
	return s, nil
}

// Events returns events only for CRLs. It reports a hit in a set as verdict.ErrMaybeRevoked.
func (all statuses) Events(p trust.Province, authority string, kind statuslog.Kind, subject trust.Subject) ([]statuslog.Entry, error) {
	s := all[p]
	switch {
	case s == nil || authority == "" || kind.OfFile(), kind == statuslog.KindCredential && len(s.authorities) > 0 && !slices.Contains(s.authorities, authority):
		return nil, verdict.ErrNotKnownOffline
	case s.sets[setKey{authority, kind}].MayContain(subject):
		return nil, verdict.ErrMaybeRevoked
	case kind == statuslog.KindCRL:
		for _, crl := range s.crls {
			if crl.Subject == subject {
				event := statuslog.Event{Kind: kind, Subject: subject, Effective: crl.ThisUpdate, Expires: crl.NextUpdate}
				return []statuslog.Entry{{Authority: authority, Event: event}}, nil
			}
		}
	}
	return nil, nil
}

func (all statuses) StatusList(p trust.Province, address string) (*tokenstatus.List, error) {
	if s := all[p]; s != nil && s.lists[address] != nil {
		return s.lists[address], nil
	}
	return nil, verdict.ErrNotKnownOffline
}
