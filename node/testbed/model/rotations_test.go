package model_test

import (
	"path/filepath"
	"slices"

	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
)

func (w *world) rotateStatusKey() bool {
	p := w.someProvince()
	if !w.isAdmitted(p) {
		return false
	}

	a := p.authorities[1]
	until := w.nextPosition(p)
	keys := slices.Clone(entryIn(&p.list().List, a.ID).StatusKeys)
	old := &keys[len(keys)-1]
	if until <= old.From {
		return false
	}

	old.Until = &until
	a.StatusKey = trusttest.NewKey()
	w.publishList(p, func(l *list.List) {
		entryIn(l, a.ID).StatusKeys = append(keys, list.StatusKey{Key: a.StatusKey.Public(), From: until})
	})

	w.focusOnProvince(p)
	return true
}

func (p *province) newListKey() []national.Key {
	p.listKey = trusttest.NewKey()
	p.inCeremony = true
	return []national.Key{must(national.NewKey(p.listKey, national.RoleList, p.Code))}
}

func (w *world) rotateListKey() bool {
	p := w.someProvince()
	if !w.isAdmitted(p) {
		return false
	}

	w.signNational(p, func(e *national.Province) { e.ListKeys = p.newListKey() })
	w.announceNationalList()
	w.publishList(p, func(*list.List) {})
	w.focusOnProvince(p)
	return true
}

// reconfigure restarts the running nodes of p, so that they read their new keys.
func (w *world) reconfigure(p *province) {
	nodes := running(p.nodes)
	w.stop(nodes...)
	w.start(nodes...)
	w.focusOnProvince(p)
}

func (w *world) rotateHeadKey() bool {
	p := w.someProvince()
	if !w.isAdmitted(p) {
		return false
	}

	w.replaceHeadKey(p)
	w.announceNationalList()
	return true
}

func (w *world) replaceHeadKey(p *province) {
	keys := w.newHeadKey(p)
	w.signNational(p, func(e *national.Province) { e.HeadKeys = keys })
}

// newHeadKey gives the nodes of p another head key, and returns it for the national list.
func (w *world) newHeadKey(p *province) []national.Key {
	key := trusttest.NewKey()
	p.inCeremony = true
	file := filepath.Join(p.dir, key.Public().ID().String()+".pem")
	check(keyfile.SaveSM2(file, keyclient.RoleHead, key, nodetest.Protector))
	for _, n := range p.nodes {
		n.cfg.Keys.HeadFiles = append(n.cfg.Keys.HeadFiles, file)
	}

	w.reconfigure(p)
	return []national.Key{must(national.NewKey(key, national.RoleHead, p.Code))}
}

func (w *world) rotateSubjectKey() bool {
	p := w.someProvince()
	if len(p.subjectKeys) > 4 {
		return false
	}

	digest := p.addSubjectKey()
	w.reconfigure(p)
	w.publishList(p, func(l *list.List) {
		l.EarlierSubjectKeys = append(slices.Clone(l.EarlierSubjectKeys), l.SubjectKeyDigest)
		l.SubjectKeyDigest = digest
	})

	w.isHealed = false
	w.heal() // before an authority uses the key
	return true
}

// rotateNationalKey replaces the key that does not sign, and then retires one that does.
func (w *world) rotateNationalKey() bool {
	keys := append(w.NationalKeys[:2:2], trusttest.NewKey())
	w.NextNational(func(l *national.List) {
		l.Keys = nil
		l.NextUpdate = l.Issued + year
		for _, key := range keys {
			l.Keys = append(l.Keys, must(national.NewKey(key, national.RoleNational, "")))
		}
	})

	w.NationalKeys = append(keys[1:], keys[0])
	w.announceNationalList()
	return true
}
