package tlcp

import (
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"net"
	"testing"

	"github.com/emmansun/gmsm/smx509"
)

// The signing and the encryption certificate may have different subjects, as long as they evidently
// belong to the same owner.
func TestPairWithTwoNames(t *testing.T) {
	named := func(organization, name string, hosts ...string) certEdit {
		return func(c *smx509.Certificate) {
			c.Subject = pkix.Name{Organization: []string{organization}, CommonName: name}
			c.DNSNames = nil
			for _, host := range hosts {
				if ip := net.ParseIP(host); ip != nil {
					c.IPAddresses = append(c.IPAddresses, ip)
				} else {
					c.DNSNames = append(c.DNSNames, host)
				}
			}
		}
	}

	twoNames := func(c *smx509.Certificate) {
		cn := asn1.ObjectIdentifier{2, 5, 4, 3}
		named("O", "")(c)
		c.Subject.ExtraNames = []pkix.AttributeTypeAndValue{{Type: cn, Value: "thief"}, {Type: cn, Value: "a enc"}}
	}

	otherCA := rootCA.issueKeyPair("sub", smx509.KeyUsageCertSign)
	for name, c := range map[string]struct {
		sign, encrypt certEdit
		issuer        keyPair // of the encryption certificate
		want          error
	}{
		"Tongsuo's recipe":    {named("O", "server sign"), named("O", "server enc"), rootCA, nil},
		"the role inside":     {named("O", "Design Sign SM2"), named("O", "design Encrypt SM2"), rootCA, nil},
		"the role in Chinese": {named("O", "窗口签名证书"), named("O", "窗口加密证书"), rootCA, nil},
		"the same hosts": {
			named("O", "A", "10.0.0.1", "a", "b"),
			named("O", "B", "b", "a", "10.0.0.1"),
			rootCA,
			nil,
		},
		"no hosts": {named("O", "A"), named("O", "B"), rootCA, ErrOwnerMismatch},
		"only a shared host": {
			named("O", "A", "front", "10.0.0.1"),
			named("O", "B", "front", "10.0.0.2"),
			rootCA,
			ErrOwnerMismatch,
		},
		"another server":            {named("O", "a sign"), named("O", "b enc"), rootCA, ErrOwnerMismatch},
		"another number":            {named("O", "sign 1"), named("O", "enc 2"), rootCA, ErrOwnerMismatch},
		"the roles swapped":         {named("O", "a enc"), named("O", "a sign"), rootCA, ErrOwnerMismatch},
		"another organization":      {named("O", "a sign", "a"), named("P", "a enc", "a"), rootCA, ErrOwnerMismatch},
		"another issuer":            {named("O", "a sign", "a"), named("O", "a enc", "a"), otherCA, ErrOwnerMismatch},
		"an additional common name": {named("O", "a sign"), twoNames, rootCA, ErrOwnerMismatch},
	} {
		s := rootCA.issueKeyPair("", smx509.KeyUsageDigitalSignature, c.sign)
		e := c.issuer.issueKeyPair("", smx509.KeyUsageKeyEncipherment, c.encrypt)
		clientCfg, serverCfg := newMutualAuthConfigs()
		clientCfg.ServerName = ""
		serverCfg.Identity = always(&Identity{SignCert: s.cert, SignKey: s.key, EncryptCert: e.cert, EncryptKey: e.key})
		a, b := newSocketPair(t)
		if err, _ := runHandshake(Client(a, clientCfg), Server(b, serverCfg)); !errors.Is(err, c.want) {
			t.Errorf("%s: Handshake() = %v, want %v", name, err, c.want)
		}
	}
}
