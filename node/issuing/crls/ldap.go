package crls

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/go-ldap/ldap/v3"

	"github.com/hutong-project/hutong/trust/encoding/crladdress"
)

// maxSearchEntries limits the entries of a search below a base.
const maxSearchEntries = 64

// crlAttributes lists the attributes that hold CRLs (RFC 4523). Some servers require the binary
// option, and others do not support it.
var crlAttributes = []string{
	"certificateRevocationList;binary",
	"certificateRevocationList",
	"authorityRevocationList;binary",
	"authorityRevocationList",
	"deltaRevocationList;binary",
	"deltaRevocationList",
}

var (
	errReferral = errors.New("the server returned a referral to another server; list that server's address if it belongs to the CA")
	errNoEntry  = errors.New("the server has no such entry")
)

// fetchLDAP reads the CRLs of an entry anonymously. If the entry has none, it is only a base, and
// fetchLDAP searches below it.
func (f *fetcher) fetchLDAP(
	ctx context.Context,
	dial dialFunc,
	address crladdress.Address,
) (_ []fetchedCRL, err error) {
	rawConn, err := dial(ctx, "tcp", address.HostPort)
	if err != nil {
		return nil, err
	}

	ctx, cancel := context.WithCancel(ctx)
	context.AfterFunc(ctx, func() { _ = rawConn.Close() })
	bounded := newBoundedConn(ctx, rawConn, f.largeResponseSemaphore)
	conn := ldap.NewConn(bounded, false)
	conn.Start()
	defer func() {
		if p := recover(); p != nil { // go-ldap trusts the shape of a response in places
			err = errMalformedLDAP
		}

		cancel()
		_ = conn.Close()
		if refusal := bounded.finish(); err != nil && refusal != nil {
			err = refusal
		}
	}()

	crls, err := searchCRLs(conn, address.DN, ldap.ScopeBaseObject, "(objectClass=*)")
	if errors.Is(err, errNoCRL) {
		return searchCRLs(conn, address.DN, ldap.ScopeWholeSubtree,
			"(|(certificateRevocationList=*)(authorityRevocationList=*)(deltaRevocationList=*))")
	}

	return crls, err
}

// searchCRLs runs an LDAP search for CRLs. It follows neither aliases nor referrals.
func searchCRLs(conn *ldap.Conn, dn string, scope int, filter string) ([]fetchedCRL, error) {
	result, err := conn.Search(&ldap.SearchRequest{
		BaseDN:           dn,
		Scope:            scope,
		Filter:           filter,
		Attributes:       crlAttributes,
		SizeLimit:        maxSearchEntries,
		EnforceSizeLimit: true,
	})
	var ldapErr *ldap.Error
	switch {
	case ldap.IsErrorWithCode(err, ldap.LDAPResultReferral):
		return nil, errReferral
	case ldap.IsErrorWithCode(err, ldap.LDAPResultNoSuchObject):
		return nil, errNoEntry
	case ldap.IsErrorWithCode(err, ldap.LDAPResultSizeLimitExceeded), errors.Is(err, ldap.ErrSizeLimitExceeded):
		return nil, errAmbiguousEntry
	case errors.As(err, &ldapErr): // its text quotes the server
		return nil, fmt.Errorf("searching the directory: LDAP result %d (%s)",
			ldapErr.ResultCode, ldap.LDAPResultCodeMap[ldapErr.ResultCode])
	case err != nil:
		return nil, errMalformedLDAP
	}

	var collector crlCollector
	for _, entry := range result.Entries {
		for _, attribute := range entry.Attributes {
			name, _, _ := strings.Cut(strings.ToLower(attribute.Name), ";")
			isCAOnly := name == "authorityrevocationlist"
			if isCAOnly || name == "certificaterevocationlist" || name == "deltarevocationlist" {
				for _, value := range attribute.ByteValues {
					collector.add(fetchedCRL{entryDN: entry.DN, isCAOnly: isCAOnly}, value)
				}
			}
		}
	}

	return collector.result()
}
