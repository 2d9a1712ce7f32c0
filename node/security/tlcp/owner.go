package tlcp

import (
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"reflect"
	"slices"
	"strings"

	"github.com/emmansun/gmsm/smx509"

	"github.com/hutong-project/hutong/trust/crypto/certs"
)

// ErrOwnerMismatch is returned when nothing shows that a signing and an encryption certificate
// belong together.
var ErrOwnerMismatch = errors.New("the two TLCP certificates name different owners")

// haveSameOwner reports whether two certificates were issued to the same party. Without this check,
// an attacker who can use only a server's signing key could pair it with an encryption certificate
// of their own and impersonate that server.
//
// Tongsuo's instructions give the two certificates different common names. Such a pair is accepted
// if the issuer and the rest of the subject are the same, and either the names differ only in a
// word for the role, or both certificates are for exactly the same hosts.
func haveSameOwner(signCert, encryptCert *certs.Certificate) bool {
	if signCert.Subject() == encryptCert.Subject() {
		return true
	}

	signName, signOtherAttrs := splitSubject(signCert)
	encryptName, encryptOtherAttrs := splitSubject(encryptCert)
	if signCert.Issuer() != encryptCert.Issuer() ||
		signName == "" ||
		encryptName == "" ||
		!reflect.DeepEqual(signOtherAttrs, encryptOtherAttrs) {
		return false
	}

	hosts := hostsOf(signCert)
	return differOnlyInRole(signName, encryptName) || (len(hosts) > 0 && slices.Equal(hosts, hostsOf(encryptCert)))
}

// splitSubject returns the common name in lower case and the other attributes. The name is empty
// unless there is exactly one, and all attributes are readable.
func splitSubject(c *certs.Certificate) (commonName string, otherAttrs []pkix.AttributeTypeAndValue) {
	var subject pkix.RDNSequence
	if _, err := asn1.Unmarshal([]byte(c.Subject()), &subject); err != nil {
		return "", nil
	}

	for _, a := range slices.Concat(subject...) {
		switch text, _ := a.Value.(string); {
		case text == "":
			return "", nil
		case !a.Type.Equal(asn1.ObjectIdentifier{2, 5, 4, 3}):
			otherAttrs = append(otherAttrs, a)
		case commonName != "":
			return "", nil
		default:
			commonName = text
		}
	}

	return commonName, otherAttrs
}

// differOnlyInRole reports whether two names are equal except for one word, as "server sign" and
// "server enc" are.
func differOnlyInRole(signName, encryptName string) bool {
	for signName != "" && encryptName != "" && signName[0] == encryptName[0] {
		signName = signName[1:]
		encryptName = encryptName[1:]
	}

	return slices.ContainsFunc(
		[][2]string{{"sign", "enc"}, {"sign", "encrypt"}, {"签名", "加密"}},
		func(words [2]string) bool {
			rest, found := strings.CutPrefix(signName, words[0])
			return found && encryptName == words[1]+rest
		},
	)
}

// hostsOf returns the sorted DNS names and IP addresses among the alternative names.
func hostsOf(c *certs.Certificate) []string {
	cert, err := smx509.ParseCertificate(c.Raw)
	if err != nil {
		return nil
	}

	hosts := cert.DNSNames
	for _, ip := range cert.IPAddresses {
		hosts = append(hosts, "["+ip.String()+"]")
	}

	slices.Sort(hosts)
	return hosts
}
