package servers

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/go-ldap/ldap/v3"
)

// The directory's only tree and its administrator. Anyone may read the tree.
const (
	ldapSuffix   = "c=cn"
	ldapAdmin    = "cn=admin," + ldapSuffix
	ldapPassword = "test"
)

const slapdConf = `include /etc/ldap/schema/core.schema
modulepath /usr/lib/ldap
moduleload back_mdb
sockbuf_max_incoming_auth 67108864
database mdb
maxsize 1073741824
dbnosync
suffix "` + ldapSuffix + `"
rootdn "` + ldapAdmin + `"
rootpw ` + ldapPassword + `
directory %q
`

// LDAP is an OpenLDAP server with the tree c=cn, like the directory of a CA.
type LDAP struct {
	*process
	Address string // HOST:PORT
}

// StartLDAP starts slapd with an empty tree.
func StartLDAP(ctx context.Context) (*LDAP, error) {
	program, err := findProgram("slapd", "slapd")
	if err != nil {
		return nil, err
	}

	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}

	s := &LDAP{Address: listener.Addr().String()}
	if err := listener.Close(); err != nil {
		return nil, err
	}

	dir, err := os.MkdirTemp("", "slapd")
	if err != nil {
		return nil, err
	}

	configFile := filepath.Join(dir, "slapd.conf")
	if err := os.WriteFile(configFile, fmt.Appendf(nil, slapdConf, dir), 0o600); err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}

	// -d keeps it in the foreground
	cmd := exec.Command(program, "-d", "0", "-f", configFile, "-h", "ldap://"+s.Address)
	s.process, err = startProcess(ctx, dir, cmd, syscall.SIGTERM, func(context.Context) error {
		return s.putAttribute(ldapSuffix, "", nil)
	})
	if err != nil {
		return nil, err
	}

	return s, nil
}

// URL returns the address of the CRL at an entry, in the form that a certificate uses.
func (l *LDAP) URL(dn string) string {
	return "ldap://" + l.Address + "/" + dn + "?certificateRevocationList;binary"
}

// PutCRL publishes a CRL (DER) at an entry such as cn=crl1,ou=crl,o=Some CA,c=cn, replacing the
// previous CRL. It creates the entry and those above it. Their names may have the types cn, ou, o,
// l and st, and no commas in their values.
func (l *LDAP) PutCRL(dn string, der []byte) error {
	return l.putAttribute(dn, "certificateRevocationList;binary", []string{string(der)})
}

// PutDeltaCRL is PutCRL for the entry's delta CRL.
func (l *LDAP) PutDeltaCRL(dn string, der []byte) error {
	return l.putAttribute(dn, "deltaRevocationList;binary", []string{string(der)})
}

// PutReferral makes a new entry refer to the LDAP URL of another server.
func (l *LDAP) PutReferral(dn, url string) error { return l.putAttribute(dn, "ref", []string{url}) }

var ldapClasses = map[string]string{
	"c":  "country",
	"o":  "organization",
	"ou": "organizationalUnit",
	"l":  "locality",
	"st": "locality",
	"cn": "device",
}

// putAttribute creates the missing entries down to dn. Unless attribute is empty, it also sets that
// attribute on the entry dn.
func (l *LDAP) putAttribute(dn, attribute string, values []string) error {
	conn, err := ldap.DialURL("ldap://" + l.Address)
	if err != nil {
		return err
	}
	defer conn.Close()

	if err := conn.Bind(ldapAdmin, ldapPassword); err != nil {
		return err
	}

	parts := strings.Split(dn, ",")
	for i, part := range slices.Backward(parts) {
		kind, _, _ := strings.Cut(part, "=")
		addRequest := ldap.NewAddRequest(strings.Join(parts[i:], ","), nil)
		class := ldapClasses[strings.ToLower(strings.TrimSpace(kind))]
		if i == 0 && attribute == "ref" {
			class = "referral"
		}

		addRequest.Attribute("objectClass", []string{class, "extensibleObject"})
		if i == 0 && attribute != "" {
			addRequest.Attribute(attribute, values)
		}

		if err = conn.Add(addRequest); err != nil && !ldap.IsErrorWithCode(err, ldap.LDAPResultEntryAlreadyExists) {
			return fmt.Errorf("adding %s: %w", addRequest.DN, err)
		}
	}

	if err == nil || attribute == "" {
		return nil
	}

	modifyRequest := ldap.NewModifyRequest(dn, nil)
	modifyRequest.Replace(attribute, values)
	return conn.Modify(modifyRequest)
}
