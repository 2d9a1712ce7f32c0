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

// ErrTwoOwners is returned when nothing shows that a signing and an encryption certificate belong
// together.
var ErrTwoOwners = errors.New("the two TLCP certificates name different owners")

// oneOwner reports whether two certificates were issued to one party. Otherwise somebody who can
// use only a server's signing key could pair it with an encryption certificate of their own, and
// pass for that server.
//
// Tongsuo's recipe gives the two different common names. That is accepted under one issuer if the
// rest of the subjects is equal, and either the names differ only in a word for the role, or both
// certificates are for exactly the same hosts.
func oneOwner(sign, encrypt *certs.Certificate) bool {
	if sign.Subject() == encrypt.Subject() {
		return true
	}

	signName, signRest := splitSubject(sign)
	encryptName, encryptRest := splitSubject(encrypt)
	if sign.Issuer() != encrypt.Issuer() ||
		signName == "" ||
		encryptName == "" ||
		!reflect.DeepEqual(signRest, encryptRest) {
		return false
	}

	hosts := hostsOf(sign)
	return differInRole(signName, encryptName) || (len(hosts) > 0 && slices.Equal(hosts, hostsOf(encrypt)))
}

// splitSubject returns the common name in lower case and the other attributes. The name is empty
// unless there is exactly one, and all attributes are readable.
func splitSubject(c *certs.Certificate) (name string, rest []pkix.AttributeTypeAndValue) {
	var subject pkix.RDNSequence
	if _, err := asn1.Unmarshal([]byte(c.Subject()), &subject); err != nil {
		return "", nil
	}

	for _, a := range slices.Concat(subject...) {
		switch text, _ := a.Value.(string); {
		case text == "":
			return "", nil
		case !a.Type.Equal(asn1.ObjectIdentifier{2, 5, 4, 3}):
			rest = append(rest, a)
		case name != "":
			return "", nil
		default:
			name = text
		}
	}

	return name, rest
}

// differInRole reports whether two names are equal but for one word, as "server sign" and "server
// enc" are.
func differInRole(sign, encrypt string) bool {
	for sign != "" && encrypt != "" && sign[0] == encrypt[0] {
		sign = sign[1:]
		encrypt = encrypt[1:]
	}

	return slices.ContainsFunc(
		[][2]string{{"sign", "enc"}, {"sign", "encrypt"}, {"签名", "加密"}},
		func(words [2]string) bool {
			rest, found := strings.CutPrefix(sign, words[0])
			return found && encrypt == words[1]+rest
		},
	)
}

// hostsOf returns the sorted DNS names and IP addresses among the alternative names.
func hostsOf(c *certs.Certificate) []string {
	parsed, err := smx509.ParseCertificate(c.Raw)
	if err != nil {
		return nil
	}

	hosts := parsed.DNSNames
	for _, ip := range parsed.IPAddresses {
		hosts = append(hosts, "["+ip.String()+"]")
	}

	slices.Sort(hosts)
	return hosts
}
