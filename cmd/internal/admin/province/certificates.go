package province

import (
	"crypto/ecdsa"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/clustertls"
	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/security/tlcpcert"
	"github.com/hutong-project/hutong/node/security/tlcpnodes"
	"github.com/hutong-project/hutong/trust"
)

const (
	// HTTPSCAFile has the CAs that clients and mirrors trust for HTTPS: the province's own, and any
	// that the operator has appended.
	HTTPSCAFile = "https-ca.pem"
	clusterCA   = config.ClusterCAFile
)

// An issuer issues the certificates of nodes and mirrors. It opens a CA only when it needs it,
// because the CA's key may be offline.
type issuer struct {
	p         *Province
	protector keyfile.Protector
	now       time.Time

	cluster, https      func() (*clustertls.Authority, error)
	private, federation func() (*tlcpcert.Authority, error)
}

func (p *Province) issuer(protector keyfile.Protector, now time.Time) *issuer {
	return &issuer{
		p:          p,
		protector:  protector,
		now:        now,
		cluster:    sync.OnceValues(func() (*clustertls.Authority, error) { return p.openCA(clusterCA, protector) }),
		https:      sync.OnceValues(func() (*clustertls.Authority, error) { return p.openCA(HTTPSCAFile, protector) }),
		private:    sync.OnceValues(func() (*tlcpcert.Authority, error) { return p.TLCP().privateCA(protector, now) }),
		federation: sync.OnceValues(func() (*tlcpcert.Authority, error) { return p.nodesCA(protector, now) }),
	}
}

// createCAs creates the CAs that have no certificate file, and keeps them open.
func (c *issuer) createCAs() error {
	create := func(
		file string,
		open *func() (*clustertls.Authority, error),
		found func(trust.Province, time.Time) (*clustertls.Authority, error),
	) error {
		if keydir.Exists(c.p.path(file)) {
			return nil
		}

		ca, err := found(c.p.Code, c.now)
		if err != nil {
			return err
		}

		*open = func() (*clustertls.Authority, error) { return ca, nil }
		err = keyfile.SaveECDSA(c.p.path("keys/"+file), keyclient.RoleOfflineSecret, ca.Key, c.protector)
		if err != nil {
			return fmt.Errorf("%s is missing; bring it back, or remove keys/%[1]s too for a new CA: %w", file, err)
		}

		return keydir.Write(c.p.path(file), ca.PEM())
	}

	if err := create(clusterCA, &c.cluster, clustertls.NewAuthority); err != nil {
		return err
	}

	err := create(HTTPSCAFile, &c.https, clustertls.NewServerAuthority)
	if err == nil && len(c.p.TLCPConnections) > 0 && !keydir.Exists(c.p.path(TLCPCAFile)) {
		_, err = c.private()
	}

	return err
}

func (p *Province) openCA(file string, protector keyfile.Protector) (*clustertls.Authority, error) {
	certificates, err := keydir.ParseFile(p.path(file), clustertls.ParseCertificates)
	if err != nil {
		return nil, fmt.Errorf("opening the CA of the cluster: %w", err)
	}

	key, err := keyfile.LoadECDSA(p.path("keys/"+file), protector)
	if err != nil {
		return nil, err
	}

	for _, cert := range certificates {
		if public, ok := cert.PublicKey.(*ecdsa.PublicKey); ok && public.Equal(key.Public()) {
			return &clustertls.Authority{Key: key, Certificate: cert}, nil
		}
	}

	return nil, fmt.Errorf("opening the CA of the cluster: no certificate in %s is for the key in %s",
		file, "keys/"+file)
}

// Renew issues new certificates for the keys of all nodes and mirrors. It leaves those of outside
// CAs alone. hosts are further names of the nodes' HTTP interface from now on. A CA whose
// certificate and key were removed is created anew. Call Pack afterwards.
func (p *Province) Renew(protector keyfile.Protector, now time.Time, hosts ...string) error {
	all, err := p.machines()
	if err != nil {
		return err
	}

	if err := checkNames(hosts); err != nil {
		return err
	}

	if err := p.checkProtector(protector); err != nil {
		return err
	}

	c := p.issuer(protector, now)
	if err := c.createCAs(); err != nil {
		return err
	}

	err = p.change(func(s *State) error {
		s.Hosts = union(s.Hosts, hosts)
		return nil
	})
	if err != nil {
		return err
	}

	return c.certifyAll(all, true)
}

// certifyAll issues the certificates that are missing, have lost their key or lack a host. With
// renew it issues the others too.
func (c *issuer) certifyAll(machines []machine, renew bool) error {
	var g errgroup.Group
	for _, m := range machines {
		if m.https {
			g.Go(func() error { return c.certifyHTTPS(m, renew) })
		}

		if m.mirror == nil && !c.p.uses(ClusterConnection) {
			g.Go(func() error { return c.certifyMember(m, renew) })
		}

		for file, subject := range c.p.pairsOf(m) {
			g.Go(func() error { return c.certifyPair(m, file, subject, renew) })
		}
	}

	return g.Wait()
}

func (c *issuer) until() time.Time { return c.now.AddDate(0, 0, clustertls.DefaultValidityDays) }

func (c *issuer) certifyMember(m machine, renew bool) error {
	file := c.p.path(m.file(config.ClusterCertificateFile))
	keyFile := c.p.path(m.file(config.ClusterKeyFile))
	if !renew && keydir.Exists(file) && keydir.Exists(keyFile) {
		return nil
	}

	ca, err := c.cluster()
	if err != nil {
		return err
	}

	var key *ecdsa.PrivateKey
	if keydir.Exists(keyFile) {
		key, err = keyfile.LoadECDSA(keyFile, c.protector)
	} else if key, err = newKeyFor(file); err == nil {
		err = keyfile.SaveECDSA(keyFile, keyclient.RoleSecret, key, c.protector)
	}

	if err != nil {
		return err
	}

	text, err := ca.Issue(c.p.Code, m.id, &key.PublicKey, c.now, c.until())
	if err != nil {
		return err
	}

	return keydir.Write(file, text)
}

// newKeyFor generates a key. It first removes the certificate, so that an interruption cannot leave
// it beside another key.
func newKeyFor(certificate string) (*ecdsa.PrivateKey, error) {
	if err := keydir.Remove(certificate); err != nil {
		return nil, err
	}

	return clustertls.NewKey()
}

func (c *issuer) certifyHTTPS(m machine, renew bool) error {
	file := c.p.path(m.file(config.HTTPSCertificateFile))
	keyFile := c.p.path(m.file(config.HTTPSKeyFile))
	hosts := c.p.hostsOf(m)
	var public *ecdsa.PublicKey
	if old, err := keydir.ParseFile(file, clustertls.ParseCertificates); err == nil && keydir.Exists(keyFile) {
		own, ok := old[0].PublicKey.(*ecdsa.PublicKey)
		if !ok || !clustertls.HasServerCAIssuer(c.p.Code, old[0]) || (!renew && covers(old[0], hosts)) {
			return nil
		}

		public = own
	} else if keydir.Exists(file) && keydir.Exists(keyFile) {
		return err
	}

	ca, err := c.https()
	if err == nil && public == nil {
		public, err = c.newHTTPSKey(m, file, keyFile)
	}

	if err != nil {
		return err
	}

	text, err := ca.IssueServer(m.id, hosts, public, c.now, c.until())
	if err != nil {
		return err
	}

	return keydir.Write(file, text)
}

// UntrustedByProfiles returns the names of the nodes and mirrors whose HTTPS certificate does not
// chain to the province's own CA. A CA that the operator has appended to HTTPSCAFile does not count,
// because it is missing from the profiles that were handed out earlier.
func (p *Province) UntrustedByProfiles() (names []string, _ error) {
	machines, err := p.machines()
	if err != nil {
		return nil, err
	}

	for _, m := range machines {
		if !m.https {
			continue
		}

		cas, err := keydir.ParseFile(p.path(HTTPSCAFile), clustertls.ParseCertificates)
		if err != nil {
			return nil, err
		}

		chain, err := keydir.ParseFile(p.path(m.file(config.HTTPSCertificateFile)), clustertls.ParseCertificates)
		if err != nil {
			return nil, err
		}

		isIssuer := func(ca *x509.Certificate) bool { return chain[0].CheckSignatureFrom(ca) == nil }
		if !clustertls.HasServerCAIssuer(p.Code, chain[0]) || !slices.ContainsFunc(cas, isIssuer) {
			names = append(names, m.name)
		}
	}

	return names, nil
}

// newHTTPSKey stores a new key as a keyfile.Secret, the form that a key from a licensed CA has too.
func (c *issuer) newHTTPSKey(m machine, certificate, file string) (*ecdsa.PublicKey, error) {
	protector, err := c.p.protectorOf(m.owner(), c.protector)
	if err != nil {
		return nil, err
	}

	key, err := newKeyFor(certificate)
	if err != nil {
		return nil, err
	}

	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}

	encrypted, err := protector.Encrypt(file, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}))
	if err != nil {
		return nil, err
	}

	return &key.PublicKey, keydir.Write(file, encrypted)
}

func covers(certificate interface{ VerifyHostname(string) error }, hosts []string) bool {
	return !slices.ContainsFunc(hosts, func(host string) bool { return certificate.VerifyHostname(host) != nil })
}

// pairsOf returns the TLCP pairs that a machine needs, by file name. That of the federation waits
// for the national list.
func (p *Province) pairsOf(m machine) map[string]tlcpcert.Subject {
	pairs := map[string]tlcpcert.Subject{}
	if m.tlcp {
		pairs[APIConnection.CertificateFile()] = tlcpcert.Subject{Name: m.id, Hosts: p.hostsOf(m)}
	}

	if m.mirror != nil && p.uses(APIConnection) {
		pairs[config.MirrorTLCPFile] = tlcpcert.Subject{Name: m.id, ClientOnly: true}
	}

	if m.mirror == nil && p.uses(ClusterConnection) {
		pairs[ClusterConnection.CertificateFile()] = tlcpnodes.Subject(p.Code, m.id)
	}

	if m.mirror == nil && p.uses(FederationConnection) && p.National != nil {
		pairs[FederationConnection.CertificateFile()] = tlcpnodes.Subject(p.Code, m.id)
	}

	return pairs
}

func (c *issuer) certifyPair(m machine, name string, subject tlcpcert.Subject, renew bool) error {
	paths := tlcpcert.PathsFor(c.p.path(m.file(name)), "")
	open := c.private
	old, err := tlcpcert.ReadPair(paths.Certificate)
	whole := err == nil && keydir.Exists(paths.SignKey) && keydir.Exists(paths.EncryptKey)
	if whole && !renew && covers(old, subject.Hosts) {
		return nil
	}

	if name == FederationConnection.CertificateFile() {
		open = c.federation
	}

	ca, err := open()
	if err != nil || (whole && old.SignCert.Issuer() != ca.Certificate.Subject()) {
		return err
	}

	if whole { // the keys may have a passphrase of their own
		return certifyPair(c.p.dir, ca, paths.Certificate, subject, tlcpcert.Request{
			SignKey:    old.SignCert.SM2Key(),
			EncryptKey: old.EncryptCert.SM2Key(),
		}, c.now)
	}

	protector, err := c.p.protectorOf(m.owner(), c.protector)
	if err != nil {
		return err
	}

	if err := keydir.Remove(paths.Certificate); err != nil { // as in newKeyFor
		return err
	}

	return writePair(c.p.dir, ca, paths.Certificate, subject, protector, c.now)
}
