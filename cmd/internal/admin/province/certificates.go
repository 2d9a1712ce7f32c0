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
	HTTPSCAFile   = "https-ca.pem"
	clusterCAFile = config.ClusterCAFile
)

// A certIssuer issues the certificates of nodes and mirrors. It opens each CA only when needed,
// because the CA's key may be offline.
type certIssuer struct {
	province  *Province
	protector keyfile.Protector
	now       time.Time

	openClusterCA, openHTTPSCA      func() (*clustertls.CA, error)
	openPrivateCA, openFederationCA func() (*tlcpcert.CA, error)
}

func (p *Province) newCertIssuer(protector keyfile.Protector, now time.Time) *certIssuer {
	return &certIssuer{
		province:  p,
		protector: protector,
		now:       now,
		openClusterCA: sync.OnceValues(
			func() (*clustertls.CA, error) { return p.openTLSCA(clusterCAFile, protector) },
		),
		openHTTPSCA: sync.OnceValues(
			func() (*clustertls.CA, error) { return p.openTLSCA(HTTPSCAFile, protector) },
		),
		openPrivateCA: sync.OnceValues(
			func() (*tlcpcert.CA, error) { return p.TLCP().openPrivateCA(protector, now) },
		),
		openFederationCA: sync.OnceValues(
			func() (*tlcpcert.CA, error) { return p.openFederationCA(protector, now) },
		),
	}
}

// createMissingCAs creates the CAs that have no certificate file, and keeps them open.
func (c *certIssuer) createMissingCAs() error {
	create := func(
		file string,
		openCA *func() (*clustertls.CA, error),
		newCA func(trust.Province, time.Time) (*clustertls.CA, error),
	) error {
		if keydir.Exists(c.province.path(file)) {
			return nil
		}

		ca, err := newCA(c.province.Code, c.now)
		if err != nil {
			return err
		}

		*openCA = func() (*clustertls.CA, error) { return ca, nil }
		err = keyfile.SaveECDSA(c.province.path("keys/"+file), keyclient.RoleOfflineSecret, ca.Key, c.protector)
		if err != nil {
			return fmt.Errorf("%s is missing; restore it, or also remove keys/%[1]s to create a new CA: %w", file, err)
		}

		return keydir.WriteFile(c.province.path(file), ca.PEM())
	}

	if err := create(clusterCAFile, &c.openClusterCA, clustertls.NewClusterCA); err != nil {
		return err
	}

	if err := create(HTTPSCAFile, &c.openHTTPSCA, clustertls.NewServerCA); err != nil {
		return err
	}

	if len(c.province.TLCPConnections) > 0 && !keydir.Exists(c.province.path(TLCPCAFile)) {
		if _, err := c.openPrivateCA(); err != nil {
			return err
		}
	}

	return nil
}

func (p *Province) openTLSCA(file string, protector keyfile.Protector) (*clustertls.CA, error) {
	certificates, err := keydir.ParseFile(p.path(file), clustertls.ParseCertificates)
	if err != nil {
		return nil, fmt.Errorf("opening a CA of the province: %w", err)
	}

	key, err := keyfile.LoadECDSA(p.path("keys/"+file), protector)
	if err != nil {
		return nil, err
	}

	for _, cert := range certificates {
		if publicKey, ok := cert.PublicKey.(*ecdsa.PublicKey); ok && publicKey.Equal(key.Public()) {
			return &clustertls.CA{Key: key, Certificate: cert}, nil
		}
	}

	return nil, fmt.Errorf("opening a CA of the province: no certificate in %s matches the key in %s",
		file, "keys/"+file)
}

// RenewCertificates issues new certificates for the keys of all nodes and mirrors, but leaves
// certificates from external CAs alone. hosts are additional names for the nodes' HTTP interface
// from now on. A CA whose certificate and key were removed is created again. Call WriteBundles
// afterwards.
func (p *Province) RenewCertificates(protector keyfile.Protector, now time.Time, hosts ...string) error {
	machines, err := p.machines()
	if err != nil {
		return err
	}

	if err := validateHostNames(hosts); err != nil {
		return err
	}

	if err := p.checkProtector(protector); err != nil {
		return err
	}

	issuer := p.newCertIssuer(protector, now)
	if err := issuer.createMissingCAs(); err != nil {
		return err
	}

	err = p.updateState(func(s *State) error {
		s.Hosts = sortedUnion(s.Hosts, hosts)
		return nil
	})
	if err != nil {
		return err
	}

	return issuer.ensureCertificates(machines, true)
}

// ensureCertificates issues the certificates that are missing, have lost their key or do not cover
// every host. If renew is set, it reissues the others too.
func (c *certIssuer) ensureCertificates(machines []machine, renew bool) error {
	var group errgroup.Group
	for _, m := range machines {
		if m.servesHTTPS {
			group.Go(func() error { return c.ensureHTTPSCert(m, renew) })
		}

		if m.mirror == nil && !c.province.usesTLCP(ClusterConnection) {
			group.Go(func() error { return c.ensureClusterCert(m, renew) })
		}

		for file, subject := range c.province.requiredTLCPPairs(m) {
			group.Go(func() error { return c.ensureTLCPPair(m, file, subject, renew) })
		}
	}

	return group.Wait()
}

func (c *certIssuer) notAfter() time.Time { return c.now.AddDate(0, 0, clustertls.DefaultValidityDays) }

func (c *certIssuer) ensureClusterCert(m machine, renew bool) error {
	certFile := c.province.path(m.filePath(config.ClusterCertificateFile))
	keyFile := c.province.path(m.filePath(config.ClusterKeyFile))
	if !renew && keydir.Exists(certFile) && keydir.Exists(keyFile) {
		return nil
	}

	ca, err := c.openClusterCA()
	if err != nil {
		return err
	}

	var key *ecdsa.PrivateKey
	if keydir.Exists(keyFile) {
		key, err = keyfile.LoadECDSA(keyFile, c.protector)
	} else if key, err = removeCertAndGenerateKey(certFile); err == nil {
		err = keyfile.SaveECDSA(keyFile, keyclient.RoleSecret, key, c.protector)
	}

	if err != nil {
		return err
	}

	certPEM, err := ca.IssueNodeCertificate(c.province.Code, m.id, &key.PublicKey, c.now, c.notAfter())
	if err != nil {
		return err
	}

	return keydir.WriteFile(certFile, certPEM)
}

// removeCertAndGenerateKey generates a key for certFile. It first removes that file, so that an
// interruption cannot leave the certificate next to a key that does not match it.
func removeCertAndGenerateKey(certFile string) (*ecdsa.PrivateKey, error) {
	if err := keydir.RemoveFile(certFile); err != nil {
		return nil, err
	}

	return clustertls.NewKey()
}

func (c *certIssuer) ensureHTTPSCert(m machine, renew bool) error {
	certFile := c.province.path(m.filePath(config.HTTPSCertificateFile))
	keyFile := c.province.path(m.filePath(config.HTTPSKeyFile))
	hosts := c.province.certificateHosts(m)
	var publicKey *ecdsa.PublicKey
	if oldChain, err := keydir.ParseFile(certFile, clustertls.ParseCertificates); err == nil && keydir.Exists(keyFile) {
		oldKey, ok := oldChain[0].PublicKey.(*ecdsa.PublicKey)
		isIssuedByProvince := ok && clustertls.HasServerCAIssuer(c.province.Code, oldChain[0])
		if !isIssuedByProvince || (!renew && coversHosts(oldChain[0], hosts)) {
			return nil
		}

		publicKey = oldKey
	} else if keydir.Exists(certFile) && keydir.Exists(keyFile) {
		return err
	}

	ca, err := c.openHTTPSCA()
	if err != nil {
		return err
	}

	if publicKey == nil {
		publicKey, err = c.createHTTPSKey(m, certFile, keyFile)
		if err != nil {
			return err
		}
	}

	certPEM, err := ca.IssueServerCertificate(m.id, hosts, publicKey, c.now, c.notAfter())
	if err != nil {
		return err
	}

	return keydir.WriteFile(certFile, certPEM)
}

// MachinesUntrustedByProfiles returns the names of the nodes and mirrors whose HTTPS certificate
// does not chain to the province's own CA. A CA that the operator has appended to HTTPSCAFile does
// not count, because it is missing from the profiles that were handed out earlier.
func (p *Province) MachinesUntrustedByProfiles() (names []string, _ error) {
	machines, err := p.machines()
	if err != nil {
		return nil, err
	}

	for _, m := range machines {
		if !m.servesHTTPS {
			continue
		}

		caCerts, err := keydir.ParseFile(p.path(HTTPSCAFile), clustertls.ParseCertificates)
		if err != nil {
			return nil, err
		}

		chain, err := keydir.ParseFile(p.path(m.filePath(config.HTTPSCertificateFile)), clustertls.ParseCertificates)
		if err != nil {
			return nil, err
		}

		isIssuer := func(ca *x509.Certificate) bool { return chain[0].CheckSignatureFrom(ca) == nil }
		if !clustertls.HasServerCAIssuer(p.Code, chain[0]) || !slices.ContainsFunc(caCerts, isIssuer) {
			names = append(names, m.name)
		}
	}

	return names, nil
}

// createHTTPSKey stores a new key as a keyfile.SecretFile, the same form in which a key from a
// licensed CA is stored.
func (c *certIssuer) createHTTPSKey(m machine, certFile, keyFile string) (*ecdsa.PublicKey, error) {
	protector, err := c.province.protectorFor(m.mirrorName(), c.protector)
	if err != nil {
		return nil, err
	}

	key, err := removeCertAndGenerateKey(certFile)
	if err != nil {
		return nil, err
	}

	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}

	encryptedKey, err := protector.EncryptSecret(
		keyFile,
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}),
	)
	if err != nil {
		return nil, err
	}

	return &key.PublicKey, keydir.WriteFile(keyFile, encryptedKey)
}

func coversHosts(certificate interface{ VerifyHostname(string) error }, hosts []string) bool {
	return !slices.ContainsFunc(hosts, func(host string) bool { return certificate.VerifyHostname(host) != nil })
}

// requiredTLCPPairs returns the TLCP pairs that a machine needs, by file name. The federation's
// pair is omitted until a national list has been imported.
func (p *Province) requiredTLCPPairs(m machine) map[string]tlcpcert.Subject {
	subjectsByFile := map[string]tlcpcert.Subject{}
	if m.servesTLCP {
		subjectsByFile[APIConnection.CertificateFile()] = tlcpcert.Subject{Name: m.id, Hosts: p.certificateHosts(m)}
	}

	if m.mirror != nil && p.usesTLCP(APIConnection) {
		subjectsByFile[config.MirrorTLCPFile] = tlcpcert.Subject{Name: m.id, ClientOnly: true}
	}

	if m.mirror == nil && p.usesTLCP(ClusterConnection) {
		subjectsByFile[ClusterConnection.CertificateFile()] = tlcpnodes.NodeSubject(p.Code, m.id)
	}

	if m.mirror == nil && p.usesTLCP(FederationConnection) && p.NationalList != nil {
		subjectsByFile[FederationConnection.CertificateFile()] = tlcpnodes.NodeSubject(p.Code, m.id)
	}

	return subjectsByFile
}

func (c *certIssuer) ensureTLCPPair(m machine, fileName string, subject tlcpcert.Subject, renew bool) error {
	paths := tlcpcert.PathsFor(c.province.path(m.filePath(fileName)), "")
	openCA := c.openPrivateCA
	oldPair, err := tlcpcert.ReadPair(paths.Certificate)
	hasPairAndKeys := err == nil && keydir.Exists(paths.SignKey) && keydir.Exists(paths.EncryptKey)
	if hasPairAndKeys && !renew && coversHosts(oldPair, subject.Hosts) {
		return nil
	}

	if fileName == FederationConnection.CertificateFile() {
		openCA = c.openFederationCA
	}

	ca, err := openCA()
	if err != nil {
		return err
	}

	if hasPairAndKeys && oldPair.SignCert.Issuer() != ca.Certificate.Subject() {
		return nil // a different CA issued the pair, and must renew it
	}

	if hasPairAndKeys { // the keys may have a passphrase of their own
		return certifyPair(c.province.dir, ca, paths.Certificate, subject, tlcpcert.Request{
			SignKey:    oldPair.SignCert.SM2Key(),
			EncryptKey: oldPair.EncryptCert.SM2Key(),
		}, c.now)
	}

	protector, err := c.province.protectorFor(m.mirrorName(), c.protector)
	if err != nil {
		return err
	}

	if err := keydir.RemoveFile(paths.Certificate); err != nil { // as in removeCertAndGenerateKey
		return err
	}

	return ensureKeysAndCertifyPair(c.province.dir, ca, paths.Certificate, subject, protector, c.now)
}
