package province

import (
	"crypto/rand"
	"errors"
	"fmt"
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
	Request  Request
	Digest   trust.Digest       // of the request; compare it over a separate channel
	National *national.Document // nil before ImportNational

	dir string
	ca  *certs.Certificate // nil unless the province has a CA under a national root
}

// ErrNoNational is returned when an operation needs the national list before ImportNational.
var ErrNoNational = errors.New("the key directory has no national list yet; import it with `hutong province join`")

func (e *Enrollment) loadRequest(code trust.Province) error {
	raw, err := keydir.Read(filepath.Join(e.dir, RequestFile))
	if err != nil {
		return err
	}

	r, digest, err := ReadRequest(raw)
	if err != nil {
		return fmt.Errorf("reading %s: %w", RequestFile, err)
	}

	if r.Code != code {
		return fmt.Errorf("%s belongs to %s, but %s to %s", RequestFile, r.Code, stateFile, code)
	}

	e.Request = *r
	e.Digest = digest
	return nil
}

// loadNational reads the national list and the CA certificate, if they have been imported.
func (e *Enrollment) loadNational() (err error) {
	path := filepath.Join(e.dir, NationalFile)
	if !keydir.Exists(path) {
		return nil
	}

	if e.National, err = keydir.ParseFile(path, e.readNational); err != nil {
		return err
	}

	return e.loadCA()
}

// readNational reads a national list and checks that it is complete and has this province.
func (e *Enrollment) readNational(raw []byte) (*national.Document, error) {
	d, err := national.Read(raw)
	if err != nil {
		return nil, err
	}

	if err := d.CheckPinned(d.Digest); err != nil { // checks only the list's own threshold
		return nil, fmt.Errorf(
			"%w; the coordinator has it fully signed with `hutong national sign`, and sends it again",
			err,
		)
	}

	if _, ok := d.Province(e.Request.Code); !ok {
		return nil, trust.Refuse(
			trust.UnknownProvince,
			"national list %d has no province %s; the coordinator admits it with `hutong national admit`",
			d.Sequence, e.Request.Code,
		)
	}

	return d, nil
}

// readNewer parses a national list and checks that it may replace the imported one.
func (e *Enrollment) readNewer(raw []byte) (*national.Document, error) {
	d, err := e.readNational(raw)
	if err != nil {
		return nil, err
	}

	if err := e.checkKeys(d); err != nil {
		return nil, err
	}

	if e.National != nil && d.Sequence < e.National.Sequence {
		return nil, trust.Refuse(trust.Rollback, "national list %d is older than list %d in the key directory",
			d.Sequence, e.National.Sequence)
	}

	return d, nil
}

// checkKeys rejects a national list that has none of the province's list keys or none of its head
// keys. Keys from both the request and the imported list count, because the request is ahead of the
// lists during a key change.
func (e *Enrollment) checkKeys(d *national.Document) error {
	entry, _ := d.Province(e.Request.Code)
	listKeys := e.Request.ListKeys
	headKeys := e.Request.HeadKeys
	if held := e.Entry(); held != nil {
		listKeys = slices.Concat(listKeys, held.ListKeys)
		headKeys = slices.Concat(headKeys, held.HeadKeys)
	}

	if !SharesKey(entry.ListKeys, listKeys) || !SharesKey(entry.HeadKeys, headKeys) {
		return trust.Refuse(
			trust.UnknownKey,
			"national list %d has other keys for %s than %s; was another request admitted?",
			d.Sequence, e.Request.Code, RequestFile,
		)
	}

	return nil
}

// Entry returns the province's entry in the national list, or nil before ImportNational.
func (e *Enrollment) Entry() *national.Province {
	if e.National == nil {
		return nil
	}

	entry, _ := e.National.Province(e.Request.Code)
	return entry
}

// checkTypes rejects credential types that the national list does not grant, and types that look
// misspelt. A type of 21 characters starts with the 18-character code of the authority that defines
// it, and that code has a check digit.
func (e *Enrollment) checkTypes(types []string, force bool) error {
	const (
		authority = 18
		whole     = 21
	)
	if force {
		return nil
	}

	for _, t := range types {
		if entry := e.Entry(); !entry.MayGrantType(t) {
			return trust.Refuse(
				trust.OverClaim,
				"national list %d grants %s the types %q, not %q: every node would reject the anchor; the coordinator widens the grant with `hutong national admit --type`",
				e.National.Sequence,
				e.Request.Code,
				strings.Join(entry.Types, " "),
				t,
			)
		}

		if len(t) == whole {
			if _, err := identifier.ParseUSCC(t[:authority]); err != nil {
				return trust.Refuse(
					trust.Malformed,
					"credential type %s looks misspelt: %v; if it is right, add --force",
					t, err,
				)
			}
		}
	}

	return nil
}

// errKeyOffline is returned when a key of the request is not in the key directory.
var errKeyOffline = errors.New("bring it back for this command")

// signRequest signs r with all its keys, and writes it. If a key is missing, it changes nothing and
// returns errKeyOffline.
func (e *Enrollment) signRequest(r Request, protector keyfile.Protector) error {
	held := map[trust.KeyID]*sm2sig.PrivateKey{}
	for _, pattern := range []string{"list-*.pem", "head*.pem", "ca.pem"} {
		paths, err := filepath.Glob(filepath.Join(e.dir, "keys", pattern))
		if err != nil {
			return err
		}

		for _, path := range paths {
			key, err := keyfile.LoadSM2(path, protector)
			if err != nil {
				return err
			}

			held[key.Public().ID()] = key
		}
	}

	var signers []*sm2sig.PrivateKey
	for _, public := range r.keys() {
		if held[public.ID()] == nil {
			return fmt.Errorf("signing the request: the file of key %s is not in %s; %w",
				public.ID().Short(), filepath.Join(e.dir, "keys"), errKeyOffline)
		}

		signers = append(signers, held[public.ID()])
	}

	raw, err := keydir.SignRequest(RequestType, r, signers...)
	if err != nil {
		return err
	}

	read, digest, err := ReadRequest(raw)
	if err != nil {
		return err
	}

	e.Request = *read
	e.Digest = digest
	return keydir.Write(filepath.Join(e.dir, RequestFile), raw)
}

// saveNational stores the national list and the CA certificate, if the province has one.
func (e *Enrollment) saveNational(d *national.Document) error {
	e.National = d
	if err := e.loadCA(); err != nil {
		return err
	}

	if e.ca != nil { // for the authorities' own software
		if err := keydir.WriteCertificate(filepath.Join(e.dir, caCertificate), e.ca.Raw); err != nil {
			return err
		}
	}

	return keydir.Write(filepath.Join(e.dir, NationalFile), d.Raw)
}

// quorum returns the province's list keys according to the imported national list.
func (e *Enrollment) quorum() (signing.Quorum, error) {
	entry := e.Entry()
	if entry == nil {
		return signing.Quorum{}, ErrNoNational
	}

	return signing.Quorum{
		Keys:      entry.ListKeys,
		Threshold: entry.ListThreshold,
		Description: fmt.Sprintf(
			"a list key of %s in national list %d, the newest in this directory; import the list that names the key with `hutong province join`",
			entry.Code,
			e.National.Sequence,
		),
	}, nil
}

// issueCertificate issues an authority's end-entity certificate under the province's CA. Its
// lifetime counts from now, even if it starts earlier.
func (e *Enrollment) issueCertificate(
	r *authority.Request,
	roles []list.Role,
	protector keyfile.Protector,
	from, now trust.Time,
) ([]byte, error) {
	key, err := keyfile.LoadSM2(filepath.Join(e.dir, caKey), protector)
	if err != nil {
		return nil, err
	}

	t := certs.Template{
		CommonName:       r.Name,
		Organization:     r.Name,
		OrganizationCode: r.Authority,
		NotBefore:        from.Add(-backdating),
		NotAfter:         now.Add(certificateYears * year),
	}
	if slices.Contains(roles, list.RoleTimestamp) {
		t.ExtendedKeyUsage = []string{certs.Timestamping}
		if len(roles) > 1 {
			t.ExtendedKeyUsage = append(t.ExtendedKeyUsage, certs.DocumentSigning)
		}
	}

	return certs.Issue(rand.Reader, t, r.CredentialKey, e.ca, key)
}
