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

// maxCASigners is how many signers with a CA certificate the national list can admit in addition to
// the coordinator's root. A province cannot vouch for those itself.
var maxCASigners = national.LimitsOf(national.NewestFormatVersion).Roots - 1

// An enrolmentPlan makes the decisions that an operator makes in the spreadsheet of `hutong
// province enrol --sheet`, always in the signer's favour. Every end entity is a single signer, so
// it needs no chain, and no anchor gets a CRL address, so no node contacts a CA.
type enrolmentPlan struct {
	homeProvince        trust.Province
	caSigners           map[trust.Digest]*certs.Certificate // they become national roots
	anchorsByID         map[string]*province.AnchorSpec
	filesByAnchor       map[string][]*userFile
	authorityNames      map[string]string      // by credit code
	inventedCreditCodes map[trust.KeyID]string // for signers that state no credit code
}

// planEnrolment sets the authority of each file whose signers can be enrolled in homeProvince. For
// the other files, it records the obstacle.
func planEnrolment(homeProvince trust.Province, files []*userFile) (*enrolmentPlan, error) {
	e := &enrolmentPlan{
		homeProvince:        homeProvince,
		caSigners:           map[trust.Digest]*certs.Certificate{},
		anchorsByID:         map[string]*province.AnchorSpec{},
		filesByAnchor:       map[string][]*userFile{},
		authorityNames:      map[string]string{},
		inventedCreditCodes: map[trust.KeyID]string{},
	}
	for _, f := range files {
		if err := e.addFile(f); err != nil {
			return nil, err
		}
	}

	// A file rarely needs its timestamp in order to pass, so timestamping services get only the
	// remaining slots.
	for _, f := range files {
		for _, signer := range f.signers.Signers {
			if f.authorityCode != "" && isTimestamper(signer) && e.tryAdmitSigners(signer) {
				e.addAnchor(f, signer)
			}
		}
	}

	return e, nil
}

func isTimestamper(signer enrol.Signer) bool { return signer.Role == list.RoleTimestamp }

func (e *enrolmentPlan) addFile(f *userFile) (err error) {
	requiredSigners := slices.DeleteFunc(slices.Clone(f.signers.Signers), isTimestamper)
	if len(requiredSigners) == 0 {
		return nil
	}

	if !e.tryAdmitSigners(requiredSigners...) {
		f.obstacle = phrase.New("the demo can enrol at most %d signers that have a CA certificate; run it again with fewer files", maxCASigners)
		return nil
	}

	firstCert := requiredSigners[0].Certificate
	f.authorityCode = f.signers.Authority
	if f.authorityCode == "" {
		if f.authorityCode, err = e.inventCreditCode(firstCert.KeyID()); err != nil {
			return err
		}
	}

	e.authorityNames[f.authorityCode] = cmp.Or(e.authorityNames[f.authorityCode], anchorName(firstCert))
	for _, signer := range requiredSigners {
		e.addAnchor(f, signer)
	}

	return nil
}

// tryAdmitSigners makes roots of the CA certificates among signers. It adds none if they do not all
// fit.
func (e *enrolmentPlan) tryAdmitSigners(signers ...enrol.Signer) bool {
	certificates := maps.Clone(e.caSigners)
	for _, signer := range signers {
		if signer.Certificate.IsCA {
			certificates[signer.Certificate.Digest()] = signer.Certificate
		}
	}

	if len(certificates) > maxCASigners {
		return false
	}

	e.caSigners = certificates
	return true
}

// inventCreditCode returns a fictitious credit code, which is the same for all files of a key.
func (e *enrolmentPlan) inventCreditCode(key trust.KeyID) (string, error) {
	if e.inventedCreditCodes[key] == "" {
		code, err := identifier.MakeUSCC("11",
			string(e.homeProvince), fmt.Sprintf("XXXX%04d", len(e.inventedCreditCodes)+1))
		if err != nil {
			return "", err
		}

		e.inventedCreditCodes[key] = string(code)
	}

	return e.inventedCreditCodes[key], nil
}

// addAnchor lists a signer for f. An additional signer counts as a second key of f's authority.
func (e *enrolmentPlan) addAnchor(f *userFile, signer enrol.Signer) {
	certificate := signer.Certificate
	isIssuer := signer.Role == list.RoleIssuer
	id := province.ProposeAnchorID(string(signer.Role), certificate)
	name := anchorName(certificate)
	if isIssuer {
		id = province.ProposeAnchorID(f.authorityCode, certificate)
		name = e.authorityNames[f.authorityCode]
	}

	if e.anchorsByID[id] == nil {
		e.anchorsByID[id] = &province.AnchorSpec{
			Certificate: certificate,
			ID:          id,
			Name:        name,
			AllowSingle: true,
			AnchorGrant: province.AnchorGrant{Roles: []list.Role{signer.Role}, Force: true},
		}
	}

	anchor := e.anchorsByID[id]
	anchor.Formats = union(anchor.Formats, f.signers.Formats)
	if isIssuer {
		anchor.Authority = f.authorityCode
		anchor.Types = union(anchor.Types, f.signers.Types)
	}

	if certificate.IsCA { // Self-signed certificates are often CAs, and a CA covers only the listed subjects.
		anchor.Subjects = []string{certificate.SubjectDigest().String()}
	}

	e.filesByAnchor[id] = append(e.filesByAnchor[id], f)
}

func union(a, b []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}

// anchorName returns a name that a trust list accepts, whatever the certificate contains.
func anchorName(certificate *certs.Certificate) string {
	words := strings.FieldsFunc(province.ProposeAnchorName(certificate, list.RoleIssuer), func(r rune) bool {
		return r == ' ' || r == unicode.ReplacementChar || !unicode.IsPrint(r)
	})

	return cmp.Or(strings.Join(words, " "), certificate.Digest().Short())
}

// authorityCodes returns the credit codes of the enrolled authorities, sorted.
func (e *enrolmentPlan) authorityCodes() []string { return slices.Sorted(maps.Keys(e.authorityNames)) }

// admissionTerms returns the home province's terms of admission, which allow single signers, RSA,
// all types, and authorities of other provinces.
func (e *enrolmentPlan) admissionTerms() coordinator.AdmissionTerms {
	return coordinator.AdmissionTerms{
		AllowSingleSigners: new(true),
		AllowRSA:           new(true),
		AuthorityPatterns:  e.authorityCodes(),
	}
}

// importAnchors does what `hutong province enrol FILE.csv --single --force` does. If an anchor
// cannot be listed, the error is recorded as the obstacle of its files, and the other anchors are not
// affected.
func (e *enrolmentPlan) importAnchors(p *province.Province) error {
	var rows []*enrol.Row
	for _, id := range slices.Sorted(maps.Keys(e.anchorsByID)) {
		row := &enrol.Row{AnchorSpec: *e.anchorsByID[id]}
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
