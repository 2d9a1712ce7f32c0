package demo

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"

	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/admin/enrol"
	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// maxSigners is how many certificates the national list can admit beside the coordinator's root.
const maxSigners = national.MaxRoots - 1

// An enrolment makes the decisions that an operator makes in the spreadsheet of `hutong province
// anchor discover`, always in the signer's favour. Every certificate is admitted individually, so
// it needs no chain, and no anchor gets a CRL address, so no node contacts a CA.
type enrolment struct {
	home          trust.Province
	certificates  map[trust.Digest]*certs.Certificate
	anchors       map[string]*province.AnchorSpec // by ID
	filesByAnchor map[string][]*userFile
	names         map[string]string      // of the authorities, by credit code
	inventedCodes map[trust.KeyID]string // for signers that state no credit code
}

// planEnrolment sets the authority of each file whose signers can be enrolled in home, and the
// obstacle of the others.
func planEnrolment(home trust.Province, files []*userFile) (*enrolment, error) {
	e := &enrolment{
		home:          home,
		certificates:  map[trust.Digest]*certs.Certificate{},
		anchors:       map[string]*province.AnchorSpec{},
		filesByAnchor: map[string][]*userFile{},
		names:         map[string]string{},
		inventedCodes: map[trust.KeyID]string{},
	}
	for _, f := range files {
		if err := e.addFile(f); err != nil {
			return nil, err
		}
	}

	// Files rarely need their timestamps to pass, so those services get only the room that is left.
	for _, f := range files {
		for _, signer := range f.signers.Signers {
			if f.authority != "" && isTimestamper(signer) && e.admit(signer) {
				e.addAnchor(f, signer)
			}
		}
	}

	return e, nil
}

func isTimestamper(signer enrol.Signer) bool { return signer.Role == list.RoleTimestamp }

func (e *enrolment) addFile(f *userFile) (err error) {
	required := slices.DeleteFunc(slices.Clone(f.signers.Signers), isTimestamper)
	if len(required) == 0 {
		return nil
	}

	if !e.admit(required...) {
		f.obstacle = phrase.New("one demo enrols at most %d certificates; run it again with fewer files", maxSigners)
		return nil
	}

	first := required[0].Certificate
	f.authority = f.signers.Authority
	if f.authority == "" {
		if f.authority, err = e.inventCode(first.KeyID()); err != nil {
			return err
		}
	}

	e.names[f.authority] = cmp.Or(e.names[f.authority], anchorName(first))
	for _, signer := range required {
		e.addAnchor(f, signer)
	}

	return nil
}

// admit adds the certificates of all the signers, or of none if they do not fit.
func (e *enrolment) admit(signers ...enrol.Signer) bool {
	admitted := maps.Clone(e.certificates)
	for _, signer := range signers {
		admitted[signer.Certificate.Digest()] = signer.Certificate
	}

	if len(admitted) > maxSigners {
		return false
	}

	e.certificates = admitted
	return true
}

// inventCode returns a fictitious credit code, which is the same for all files of a key.
func (e *enrolment) inventCode(key trust.KeyID) (string, error) {
	if e.inventedCodes[key] == "" {
		code, err := identifier.MakeUSCC("11", string(e.home), fmt.Sprintf("XXXX%04d", len(e.inventedCodes)+1))
		if err != nil {
			return "", err
		}

		e.inventedCodes[key] = string(code)
	}

	return e.inventedCodes[key], nil
}

// addAnchor lists a signer for f. An additional signer counts as a second key of f's authority.
func (e *enrolment) addAnchor(f *userFile, signer enrol.Signer) {
	certificate := signer.Certificate
	isIssuer := signer.Role == list.RoleIssuer
	id := province.AnchorID(string(signer.Role), certificate)
	name := anchorName(certificate)
	if isIssuer {
		id = province.AnchorID(f.authority, certificate)
		name = e.names[f.authority]
	}

	if e.anchors[id] == nil {
		e.anchors[id] = &province.AnchorSpec{
			Certificate: certificate,
			ID:          id,
			Name:        name,
			AnchorGrant: province.AnchorGrant{Roles: []list.Role{signer.Role}, Force: true},
		}
	}

	anchor := e.anchors[id]
	anchor.Formats = union(anchor.Formats, f.signers.Formats)
	if isIssuer {
		anchor.Authority = f.authority
		anchor.Types = union(anchor.Types, f.signers.Types)
	}

	if certificate.IsCA { // as self-signed certificates often are; a CA covers only the listed subjects
		anchor.Subjects = []string{certificate.SubjectDigest().String()}
	}

	e.filesByAnchor[id] = append(e.filesByAnchor[id], f)
}

func union(a, b []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}

// anchorName returns a name that a trust list accepts, whatever the certificate contains.
func anchorName(certificate *certs.Certificate) string {
	words := strings.FieldsFunc(province.AnchorName(certificate, list.RoleIssuer), func(r rune) bool {
		return r == ' ' || r == unicode.ReplacementChar || !unicode.IsPrint(r)
	})

	return cmp.Or(strings.Join(words, " "), certificate.Digest().Short())
}

// authorities returns the credit codes of the enrolled authorities, sorted.
func (e *enrolment) authorities() []string { return slices.Sorted(maps.Keys(e.names)) }

// terms grants the home province RSA, all types, and the authorities of other provinces.
func (e *enrolment) terms() coordinator.AdmissionTerms {
	return coordinator.AdmissionTerms{AllowRSA: new(true), Authorities: e.authorities()}
}

// importAnchors does what `hutong province anchor import --force` does. An anchor that cannot be
// listed becomes the obstacle of its files, and does not affect the other anchors.
func (e *enrolment) importAnchors(p *province.Province) error {
	var rows []*enrol.Row
	for _, id := range slices.Sorted(maps.Keys(e.anchors)) {
		row := &enrol.Row{AnchorSpec: *e.anchors[id]}
		row.Authority = cmp.Or(row.Authority, p.Request.Authority)
		noHeartbeat := new(uint32) // no connector runs
		p.TrustList.SetGrantDefaults(&row.AnchorGrant, row.Authority, false, noHeartbeat)
		rows = append(rows, row)
	}

	// The first plan marks the bad rows, and the second leaves them out.
	if _, err := enrol.PlanImport(p.TrustList, rows, now()); err != nil {
		return err
	}

	plan, err := enrol.PlanImport(p.TrustList, rows, now())
	if err != nil {
		return err
	}

	for _, row := range rows {
		if row.Err == nil {
			continue
		}

		for _, f := range e.filesByAnchor[row.ID] {
			f.obstacle = phrase.New("%s", phrase.Message(row.Err.Error()))
		}
	}

	return plan.Save(now())
}
