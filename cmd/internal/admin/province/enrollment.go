package province

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/cmd/internal/admin/authority"
	"github.com/hutong-project/hutong/cmd/internal/admin/signing"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// An Enrollment is the province's request to the coordinator, and the national list and CA
// certificate that it received in return.
type Enrollment struct {
	Request       Request
	RequestDigest trust.Digest       // to be compared over a separate channel
	NationalList  *national.Document // nil before ImportNationalList

	dir    string
	caCert *certs.Certificate // nil unless the province has a CA under a national root
}

// ErrNoNationalList is returned when an operation needs the national list before
// ImportNationalList.
var ErrNoNationalList = errors.New("the key directory has no national list yet; import it with `hutong province join`")

func (e *Enrollment) loadRequest(province trust.Province) error {
	raw, err := keydir.ReadFile(filepath.Join(e.dir, RequestFile))
	if err != nil {
		return err
	}

	request, digest, err := ReadRequest(raw)
	if err != nil {
		return fmt.Errorf("reading %s: %w", RequestFile, err)
	}

	if request.Code != province {
		return fmt.Errorf(
			"province mismatch: %s belongs to %s, but %s belongs to %s",
			RequestFile,
			request.Code,
			stateFile,
			province,
		)
	}

	e.Request = *request
	e.RequestDigest = digest
	return nil
}

// loadNationalList reads the national list and the CA certificate, if they have been imported.
func (e *Enrollment) loadNationalList() (err error) {
	path := filepath.Join(e.dir, NationalListFile)
	if !keydir.Exists(path) {
		return nil
	}

	if e.NationalList, err = keydir.ParseFile(path, e.readNationalList); err != nil {
		return err
	}

	return e.loadCA()
}

// readNationalList reads a national list and checks that it is fully signed and includes this
// province.
func (e *Enrollment) readNationalList(raw []byte) (*national.Document, error) {
	doc, err := national.Read(raw)
	if err != nil {
		return nil, err
	}

	if err := doc.CheckPinned(doc.Digest); err != nil { // checks only the list's own threshold
		return nil, fmt.Errorf(
			"%w; ask the coordinator to collect all signatures with `hutong national sign` and send the national list again",
			err,
		)
	}

	if _, ok := doc.Province(e.Request.Code); !ok {
		return nil, trust.Refuse(
			trust.UnknownProvince,
			"national list %d does not include province %s; ask the coordinator to admit it with `hutong national admit`",
			doc.Sequence,
			e.Request.Code,
		)
	}

	return doc, nil
}

// readNewerNationalList parses a national list and checks that it may replace the imported one.
func (e *Enrollment) readNewerNationalList(raw []byte) (*national.Document, error) {
	doc, err := e.readNationalList(raw)
	if err != nil {
		return nil, err
	}

	if err := e.checkKeys(doc); err != nil {
		return nil, err
	}

	if e.NationalList != nil && doc.Sequence < e.NationalList.Sequence {
		return nil, trust.Refuse(trust.Rollback, "national list %d is older than list %d in the key directory",
			doc.Sequence, e.NationalList.Sequence)
	}

	return doc, nil
}

// checkKeys rejects a national list that has none of the province's list keys or none of its head
// keys. Keys from both the request and the imported list count, because the request is ahead of the
// lists during a key change.
func (e *Enrollment) checkKeys(doc *national.Document) error {
	entry, _ := doc.Province(e.Request.Code)
	listKeys := e.Request.ListKeys
	headKeys := e.Request.HeadKeys
	if importedEntry := e.NationalEntry(); importedEntry != nil {
		listKeys = slices.Concat(listKeys, importedEntry.ListKeys)
		headKeys = slices.Concat(headKeys, importedEntry.HeadKeys)
	}

	if !SharesKey(entry.ListKeys, listKeys) || !SharesKey(entry.HeadKeys, headKeys) {
		return trust.Refuse(
			trust.UnknownKey,
			"the keys in national list %d for %s do not match those in %s; was a different request admitted?",
			doc.Sequence, e.Request.Code, RequestFile,
		)
	}

	return nil
}

// NationalEntry returns the province's entry in the national list, or nil before
// ImportNationalList.
func (e *Enrollment) NationalEntry() *national.Province {
	if e.NationalList == nil {
		return nil
	}

	entry, _ := e.NationalList.Province(e.Request.Code)
	return entry
}

// checkTypes rejects credential types that the national list does not grant, and types that look
// misspelt. A type of 21 characters starts with the 18-character code of the authority that defines
// it, and that code has a check digit.
func (e *Enrollment) checkTypes(types []string, force bool) error {
	const (
		authorityCodeLen = 18
		typeCodeLen      = 21
	)
	if force {
		return nil
	}

	for _, credType := range types {
		if entry := e.NationalEntry(); !entry.MayGrantType(credType) {
			return trust.Refuse(
				trust.OverClaim,
				"national list %d grants %s the types %q, not %q: every node would reject the anchor; ask the coordinator to extend the grant with `hutong national admit --type`",
				e.NationalList.Sequence,
				e.Request.Code,
				strings.Join(entry.Types, " "),
				credType,
			)
		}

		if len(credType) == typeCodeLen {
			if _, err := identifier.ParseUSCC(credType[:authorityCodeLen]); err != nil {
				return trust.Refuse(
					trust.Malformed,
					"credential type %s looks misspelt: %v; if it is correct, add --force",
					credType, err,
				)
			}
		}
	}

	return nil
}

// errKeyOffline is returned when a key of the request is not in the key directory.
var errKeyOffline = errors.New("put the key file back to run this command")

// signRequest signs request with all its keys, and writes it. If a key is missing, it changes
// nothing and returns errKeyOffline.
func (e *Enrollment) signRequest(request Request, protector keyfile.Protector) error {
	keysDir := filepath.Join(e.dir, "keys")
	keysByID := map[trust.KeyID]*sm2sig.PrivateKey{}
	for _, pattern := range []string{"list-*.pem", "head*.pem", "ca.pem"} {
		names, err := fs.Glob(os.DirFS(keysDir), pattern)
		if err != nil {
			return err
		}

		for _, name := range names {
			key, err := keyfile.LoadSM2(filepath.Join(keysDir, name), protector)
			if err != nil {
				return err
			}

			keysByID[key.Public().ID()] = key
		}
	}

	var signers []*sm2sig.PrivateKey
	for _, publicKey := range request.publicKeys() {
		if keysByID[publicKey.ID()] == nil {
			return fmt.Errorf("signing the request: the file of key %s is missing from %s; %w",
				publicKey.ID().Short(), keysDir, errKeyOffline)
		}

		signers = append(signers, keysByID[publicKey.ID()])
	}

	raw, err := keydir.SignRequest(RequestType, request, signers...)
	if err != nil {
		return err
	}

	parsedRequest, digest, err := ReadRequest(raw)
	if err != nil {
		return err
	}

	e.Request = *parsedRequest
	e.RequestDigest = digest
	return keydir.WriteFile(filepath.Join(e.dir, RequestFile), raw)
}

// saveNationalList stores the national list and the CA certificate, if the province has one.
func (e *Enrollment) saveNationalList(doc *national.Document) error {
	e.NationalList = doc
	if err := e.loadCA(); err != nil {
		return err
	}

	if e.caCert != nil { // for the authorities' own software
		if err := keydir.WriteCertificate(filepath.Join(e.dir, caCertFile), e.caCert.Raw); err != nil {
			return err
		}
	}

	return keydir.WriteFile(filepath.Join(e.dir, NationalListFile), doc.Raw)
}

// listQuorum returns the province's list keys according to the imported national list.
func (e *Enrollment) listQuorum() (signing.Quorum, error) {
	entry := e.NationalEntry()
	if entry == nil {
		return signing.Quorum{}, ErrNoNationalList
	}

	return signing.Quorum{
		Keys:      entry.ListKeys,
		Threshold: entry.ListThreshold,
		Description: fmt.Sprintf(
			"a list key of %s in national list %d, the newest in this directory; import the list that names the key with `hutong province join`",
			entry.Code,
			e.NationalList.Sequence,
		),
	}, nil
}

// issueCertificate issues an authority's end-entity certificate under the province's CA. The
// certificate's lifetime is counted from now, even if its validity starts earlier.
func (e *Enrollment) issueCertificate(
	request *authority.Request,
	roles []list.Role,
	protector keyfile.Protector,
	validFrom, now trust.Time,
) ([]byte, error) {
	key, err := keyfile.LoadSM2(filepath.Join(e.dir, caKeyFile), protector)
	if err != nil {
		return nil, err
	}

	template := certs.Template{
		CommonName:       request.Name,
		Organization:     request.Name,
		OrganizationCode: request.Authority,
		NotBefore:        validFrom.Add(-certBackdate),
		NotAfter:         now.Add(certificateYears * year),
	}
	if slices.Contains(roles, list.RoleTimestamp) {
		template.ExtendedKeyUsage = []string{certs.Timestamping}
		if len(roles) > 1 {
			template.ExtendedKeyUsage = append(template.ExtendedKeyUsage, certs.DocumentSigning)
		}
	}

	return certs.Issue(rand.Reader, template, request.CredentialKey, e.caCert, key)
}
