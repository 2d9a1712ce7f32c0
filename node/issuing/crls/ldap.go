package crls

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/go-ldap/ldap/v3"

	"github.com/hutong-project/hutong/trust/encoding/crladdress"
)

// maxEntries limits the entries of a search below a base.
const maxEntries = 64

// attributes have CRLs (RFC 4523). Some servers insist on the option binary, and others do not know it.
var attributes = []string{
	"certificateRevocationList;binary",
	"certificateRevocationList",
	"authorityRevocationList;binary",
	"authorityRevocationList",
	"deltaRevocationList;binary",
	"deltaRevocationList",
}

var (
	errReferral = errors.New("the server refers to another one; list that server's address if it is the CA's")
	errNoEntry  = errors.New("the server has no such entry")
)

// search reads the CRLs of an entry anonymously. If the entry has none, it is only a base, and
// search looks below it.
func (f *fetcher) search(ctx context.Context, a crladdress.Address) (_ []found, err error) {
	raw, err := f.restrictedDialer.Dial(ctx, "tcp", a.Host)
	if err != nil {
		return nil, err
	}

	ctx, cancel := context.WithCancel(ctx)
	context.AfterFunc(ctx, func() { _ = raw.Close() })
	bounded := newBoundedConn(ctx, raw, f.large)
	conn := ldap.NewConn(bounded, false)
	conn.Start()
	defer func() {
		if p := recover(); p != nil { // go-ldap trusts the shape of a response in places
			err = errMalformed
		}

		cancel()
		_ = conn.Close()
		if refusal := bounded.finish(); err != nil && refusal != nil {
			err = refusal
		}
	}()

	all, err := read(conn, a.DN, ldap.ScopeBaseObject, "(objectClass=*)")
	if errors.Is(err, errNoCRL) {
		return read(
			conn,
			a.DN,
			ldap.ScopeWholeSubtree,
			"(|(certificateRevocationList=*)(authorityRevocationList=*)(deltaRevocationList=*))",
		)
	}

	return all, err
}

// read follows neither aliases nor referrals.
func read(conn *ldap.Conn, dn string, scope int, filter string) ([]found, error) {
	result, err := conn.Search(&ldap.SearchRequest{
		BaseDN:           dn,
		Scope:            scope,
		Filter:           filter,
		Attributes:       attributes,
		SizeLimit:        maxEntries,
		EnforceSizeLimit: true,
	})
	var refusal *ldap.Error
	switch {
	case ldap.IsErrorWithCode(err, ldap.LDAPResultReferral):
		return nil, errReferral
	case ldap.IsErrorWithCode(err, ldap.LDAPResultNoSuchObject):
		return nil, errNoEntry
	case ldap.IsErrorWithCode(err, ldap.LDAPResultSizeLimitExceeded), errors.Is(err, ldap.ErrSizeLimitExceeded):
		return nil, errAmbiguous
	case errors.As(err, &refusal): // its text quotes the server
		return nil, fmt.Errorf("searching the directory: LDAP result %d (%s)",
			refusal.ResultCode, ldap.LDAPResultCodeMap[refusal.ResultCode])
	case err != nil:
		return nil, errMalformed
	}

	var h crlCollector
	for _, entry := range result.Entries {
		for _, attribute := range entry.Attributes {
			name, _, _ := strings.Cut(strings.ToLower(attribute.Name), ";")
			ofCAs := name == "authorityrevocationlist"
			if ofCAs || name == "certificaterevocationlist" || name == "deltarevocationlist" {
				for _, value := range attribute.ByteValues {
					h.add(found{entry: entry.DN, ofCAs: ofCAs}, value)
				}
			}
		}
	}

	return h.result()
}
