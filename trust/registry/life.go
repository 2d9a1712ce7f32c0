package registry

import (
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// A Life says how an authority keeps its promise of signs of life (docs/formats/sign-of-life.md). The zero value stands for an authority
// that promises nothing.
type Life struct {
	list.Promise
	head.Signs
	// Silent is true if the authority has given no sign that counts, or its latest is older than it promised. The log may then lack its
	// revocations. The clock is that of its own cluster, so the age of a head never makes an authority silent.
	Silent bool
}

// OwnSigns is what only the home cluster knows of an authority's signs of life.
type OwnSigns struct {
	head.Signs
	Epoch uint64 // a sign must name it; it rises whenever the log may have lost changes of the authority
}

// Life returns the state of an authority of p, which is a province of v.
func (v *View) Life(p *Province, authority string) Life {
	if p.List == nil {
		return Life{}
	}
	i, found := p.List.PromiseOf(authority)
	if !found {
		return Life{}
	}
	return v.life(p, i)
}

// Silent returns the silent authorities of p in ascending order.
func (v *View) Silent(p *Province) (silent []Life) {
	if p.List == nil {
		return nil
	}
	for i := range p.List.Promises {
		if l := v.life(p, i); l.Silent {
			silent = append(silent, l)
		}
	}
	return silent
}

// life returns the state of the authority that made promise i.
func (v *View) life(p *Province, i int) Life {
	l, at := Life{Promise: p.List.Promises[i]}, v.Newest
	if p.OwnSigns != nil { // the own list and log may be ahead of the head
		l.Signs = p.OwnSigns[i].Signs
	} else if signs := p.HeadSigns(); signs != nil {
		l.Signs, at = signs[i], p.Head.Issued
	}
	l.Silent = l.Late(l.Interval, at)
	return l
}

// HeadSigns returns the signs of life in p's head, one for each promise of p's trust list. It returns nil if the head has none that fit
// that list.
func (p *Province) HeadSigns() []head.Signs {
	if p.Head == nil || p.List == nil || p.Head.TrustList.Digest != p.List.Digest || len(p.Head.Signs) != len(p.List.Promises) {
		return nil
	}
	return p.Head.Signs
}

// Life returns the state of an authority. Unless it is silent, the log has all its changes up to Life.Latest.
func (l *Log) Life(authority string) Life { return l.view.Life(l.Province, authority) }

// Covers reports whether an authority's signs of life reach back to time at. They do not cover the time before its first load was
// complete. A time that is not in the past counts as covered, because this node's clock may lag.
func (l *Log) Covers(life Life, at trust.Time) bool { return at >= min(life.First, l.Now) }

// Silent returns the codes of the silent authorities in ascending order. For their credentials neither the absence of an event nor the
// status valid excludes a revocation.
func (l *Log) Silent() (codes []string) {
	for _, life := range l.view.Silent(l.Province) {
		codes = append(codes, life.Authority)
	}
	return codes
}
