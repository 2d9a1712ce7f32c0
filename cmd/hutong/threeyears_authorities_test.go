//go:build integration

package main

import (
	"crypto/rand"
	"fmt"
	"math/big"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/testbed/pkitest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// This file has what the operators of TestThreeYears cannot see: the CAs, the seal maker and the
// authorities.

const oneWeek = 7 * 24 * time.Hour

// A renewalHabit says how an authority treats its operator when it gets a new certificate.
type renewalHabit int

const (
	announces      renewalHabit = iota // it sends a sample unasked
	answersIfAsked                     // it sends a sample if the operator asks about the expiry
	staysSilent                        // it reacts only once its licences are turned away
)

// A simSigner is a key with a certificate that has no credit code.
type simSigner struct {
	ofdtest.Identity
	ca        *certs.Certificate
	expiresAt time.Time // of the certificate or its CA
}

// A simHolder is an authority or the seal maker.
type simHolder struct {
	name          string
	keepsKey      bool
	current, next *simSigner // next is nil unless a new certificate is waiting to be used
}

type simBureau struct {
	simHolder
	code      string
	home      *simProvince
	habit     renewalHabit
	isIssuing bool
	isMerged  bool
	archive   []simLicence // those that must stay valid
}

type simLicence struct {
	bureau     *simBureau
	identifier string
	file       []byte
}

func (c *simCountry) newCA(name string, lifetime time.Duration) ofdtest.Identity {
	now := trust.TimeOf(time.Now())
	return c.root.Issue(c.t, certs.Template{CommonName: name, IsCA: true, NotBefore: now, NotAfter: now.Add(lifetime)})
}

// certify issues the holder's next certificate.
func (c *simCountry) certify(h *simHolder, ca ofdtest.Identity, lifetime time.Duration) *simSigner {
	key := trusttest.Must(sm2sig.Generate(rand.Reader))
	if h.keepsKey && h.current != nil {
		key = h.current.Key
	}

	now := trust.TimeOf(time.Now())
	template := certs.Template{CommonName: h.name, NotBefore: now, NotAfter: now.Add(lifetime)}
	der := trusttest.Must(certs.Issue(rand.Reader, template, key.Public(), ca.Certificate, ca.Key))
	return &simSigner{
		Identity:  ofdtest.Identity{Certificate: trusttest.Must(certs.Parse(der)), Key: key},
		ca:        ca.Certificate,
		expiresAt: min(template.NotAfter, ca.Certificate.NotAfter).Std(),
	}
}

// renewIfDue gets a new certificate six weeks before the expiry, and starts to use it about four
// weeks later.
func (c *simCountry) renewIfDue(h *simHolder, ca ofdtest.Identity, lifetime time.Duration) (isNew, isSwitched bool) {
	switch {
	case h.next == nil && time.Until(h.current.expiresAt) < 6*oneWeek:
		h.next = c.certify(h, ca, lifetime)
		return true, false
	case h.next != nil && time.Since(h.next.Certificate.NotBefore.Std()) > 7*oneWeek/2:
		h.current, h.next = h.next, nil
		return false, true
	}

	return false, false
}

func (c *simCountry) renewCertificates() {
	c.renewIfDue(&c.maker, c.root, 70*oneWeek)
	for _, b := range c.bureaus {
		if b.isMerged {
			continue
		}

		old := b.current
		isNew, isSwitched := c.renewIfDue(&b.simHolder, c.ca, 52*oneWeek)
		if isSwitched && old.ca == c.crlIssuer {
			c.addCRLEntry(old, certs.Superseded)
		}

		b.isIssuing = b.isIssuing || isSwitched
		if isNew && b.habit == announces {
			c.sendSample(b, b.next)
		}
	}
}

func (c *simCountry) sealLicence(b *simBureau, signer *simSigner, at time.Time) simLicence {
	c.serial++
	id := trusttest.Must(identifier.NewLicence(pkitest.DefaultType, b.code, fmt.Sprintf("%011d", c.serial), 1))
	madeAt := max(signer.Certificate.NotBefore, c.maker.current.Certificate.NotBefore)
	seal := ofdtest.Seal{
		Version:   4,
		ID:        signer.Certificate.Digest().String()[:14],
		Maker:     c.maker.current.Identity,
		Signers:   [][]byte{signer.Certificate.Raw},
		CreatedAt: madeAt,
		NotBefore: madeAt,
		NotAfter:  signer.Certificate.NotAfter,
	}
	value := ofdtest.Value{Form: ofdtest.FormV4, Signer: signer.Identity, Seal: seal.Make(c.t), Time: trust.TimeOf(at)}
	document := ofdtest.Document("证照标识", id.Text(), "有效期截止日期", "长期")
	return simLicence{b, id.Text(), document.Sign(c.t, ofdtest.SignOptions{Value: value}).Zip(c.t)}
}

// sendSample sends the operator a sealed file and the certificate of its CA.
// listLicence does what an authority's own system does for each new licence. It registers no issuance.
func (c *simCountry) listLicence(l simLicence) {
	token := trusttest.Must(os.ReadFile(filepath.Join(c.dir, l.bureau.code+".token")))
	listing := api.Event{Identifier: l.identifier, Status: "valid", Effective: new(statuslog.MinEffectiveTime)}
	request := api.Events{Authority: l.bureau.code, Events: []api.Event{listing}}
	trusttest.Must(l.bureau.home.client.PushEvents(c.t.Context(), strings.TrimSpace(string(token)), request))
}

func (c *simCountry) sendSample(b *simBureau, signer *simSigner) {
	b.home.inbox[b.code+".ofd"] = c.sealLicence(b, signer, time.Now()).file
	b.home.inbox[b.code+"-ca.cer"] = signer.ca.Raw
}

func (c *simCountry) bureauByCode(code string) *simBureau {
	return c.bureaus[slices.IndexFunc(c.bureaus, func(b *simBureau) bool { return b.code == code })]
}

// askForRenewal asks an authority or the seal platform whether it has a new certificate yet.
func (c *simCountry) askForRenewal(p *simProvince, expiring api.ExpiringCertificate) {
	if expiring.Authority == p.platformCode {
		if c.maker.next != nil {
			p.inbox["maker.cer"] = c.maker.next.Certificate.Raw
		}

		return
	}

	switch b := c.bureauByCode(expiring.Authority); {
	case b.habit == staysSilent:
	case b.next != nil:
		c.sendSample(b, b.next)
	case b.isMerged || time.Until(b.current.expiresAt) > 9*oneWeek:
		c.t.Fatalf("week %d: %s is asked for a renewal that it does not need", c.week, b.name)
	}
}

func (c *simCountry) askForRecentFile(code string) {
	b := c.bureauByCode(code)
	c.sendSample(b, b.current)
}

// rollOverCA gives the CA a new name and key. Nobody tells the operators. Unlike the first CA, the new
// one publishes CRLs.
func (c *simCountry) rollOverCA() {
	c.ca = c.newCA("示例CA二代", 200*oneWeek)
	c.crlIssuer = c.ca.Certificate
}

func (c *simCountry) addCRLEntry(signer *simSigner, reason certs.Reason) {
	c.crlEntries = append(c.crlEntries, certs.RevokedEntry{
		SerialDER: signer.Certificate.SerialDER,
		RevokedAt: trust.TimeOf(time.Now()),
		Reason:    reason,
	})
}

// publishCRL has an authority of each province import this week's CRL, once that has entries.
func (c *simCountry) publishCRL() {
	if len(c.crlEntries) == 0 {
		return
	}

	now := trust.TimeOf(time.Now())
	ca := trusttest.CA{Certificate: c.ca.Certificate, Key: c.ca.Key}
	crl := ca.SignCRL(certs.CRLTemplate{
		Number:     big.NewInt(int64(c.week)),
		ThisUpdate: now,
		NextUpdate: now.Add(2 * oneWeek),
		Entries:    c.crlEntries,
	})
	for _, b := range []*simBureau{c.bureaus[0], c.bureaus[len(c.bureaus)-1]} {
		token := trusttest.Must(os.ReadFile(filepath.Join(c.dir, b.code+".token")))
		trusttest.Must(b.home.client.ImportCRL(c.t.Context(), string(token), crl))
	}

	time.Sleep(10 * time.Second) // the entries reach the other province
}

// forge seals two forgeries with the authority's current key, and backdates one. They copy listed
// identifiers, because they would otherwise fail whatever the state of the key.
func (c *simCountry) forge(b *simBureau) {
	for _, sealedAt := range []time.Time{time.Now(), time.Now().Add(-oneWeek)} {
		forgery := c.sealLicence(b, b.current, sealedAt)
		c.listLicence(forgery)
		c.forgeries = append(c.forgeries, forgery)
	}
}

// revokeCertificate has the CA revoke a certificate without a reason. The authority continues with a new
// key, and tells nobody.
func (c *simCountry) revokeCertificate(b *simBureau) {
	c.addCRLEntry(b.current, certs.Unspecified)
	c.forge(b)

	b.archive = nil
	b.keepsKey = false
	b.current = c.certify(&b.simHolder, c.ca, 52*oneWeek)
	b.next = nil
}

// rename also changes the subject of the authority's later certificates.
func (c *simCountry) rename(b *simBureau, name string) {
	b.name = name
	b.home.requests = append(b.home.requests, "hutong province anchor change "+b.code+" --name "+name)
}

func (c *simCountry) merge(b *simBureau) {
	b.isMerged = true
	b.isIssuing = false
	b.home.requests = append(b.home.requests, "hutong province anchor change "+b.code+" --withdraw --reason 机构合并")
}

// stealSeal has the authority report the theft, and stop issuing until it can use a new key. The
// attacker backdates one of two forgeries.
func (c *simCountry) stealSeal(b *simBureau) {
	lastLicence := b.archive[len(b.archive)-1]
	c.runAsOfficer(lastLicence, "hutong issuer seal lost --yes --file")
	c.forge(b)
	c.sealedBeforeTheft = append(c.sealedBeforeTheft, b.archive[0], lastLicence)

	b.archive = nil
	b.isIssuing = false
	b.keepsKey = false
	b.next = c.certify(&b.simHolder, c.ca, 52*oneWeek)
	c.sendSample(b, b.next)
}

func (c *simCountry) revokeLicence(b *simBureau) {
	c.runAsOfficer(b.archive[0], "hutong issuer revoke")
	c.revoked = append(c.revoked, b.archive[0])
	b.archive = b.archive[1:]
}
