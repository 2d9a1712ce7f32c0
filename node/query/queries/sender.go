package queries

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/hutong-project/hutong/node/query/sharing/dialect"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/names"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// answerWithin is below the 8 s after which existing clients expect an answer.
const answerWithin = 7500 * time.Millisecond

const creditCodeLength = 18

// A Sender sends the queries of this province's authorities. It is safe for concurrent use.
type Sender struct {
	cfg          Config
	home, remote Answerer
	copies       copyChecker
}

// NewSender returns a Sender. home answers for the own province, and remote reaches the others.
func NewSender(cfg Config, home, remote Answerer) *Sender {
	return &Sender{cfg, home, remote, newCopyChecker(&cfg)}
}

// Ask sets ID, Time, From and AuthorityName, and sends q to one province: q.Home, or else the
// identifier's Destination, or, without an identifier, the own. The caller must have authenticated
// q.Authority.
func (s *Sender) Ask(ctx context.Context, q query.Query) query.Answer {
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()

	q.ID = query.NewID()
	q.Time = s.cfg.Now()
	q.From = s.cfg.Own
	q.AuthorityName = ""
	if q.Operation == query.Copy {
		q.AuthorityName = s.nameOf(string(q.Authority))
	}

	a, err := s.send(ctx, q)
	return s.cfg.conclude(&q, a, err)
}

// nameOf returns the name of one of this province's requesters, or "". The requester cannot choose it.
func (s *Sender) nameOf(code string) string {
	if name := s.cfg.Settings().Offices[code]; name != "" {
		return name
	}

	if p := s.cfg.Registry.View().Provinces[s.cfg.Own]; p.HasUsableList() && p.HasAuthority(code) {
		for a := range p.List.Select(list.ByAuthority(code)).Anchors() {
			if a.Authority == code && !a.HasRole(list.RoleCA) && query.IsValidAuthorityName(a.Name) {
				return a.Name
			}
		}
	}

	return ""
}

// send finds the home province of q and has it answered there: by the own Home directly, or by
// another province through the relay.
//
// A query contains personal data, so it is checked before it leaves the province. It must be
// complete, must not carry a holder's secret code in a member that the home would record, and must
// not go to a province that does not list the issuer while another does. The answer is not fully
// trusted either: a copy is verified against this node's own registry, and a file is dropped from
// any other answer.
func (s *Sender) send(ctx context.Context, q query.Query) (a query.Answer, err error) {
	if err := Normalize(&q); err != nil {
		return a, err
	}

	if holdsStrayCode(s.cfg.Registry.View(), q) {
		return a, errStrayCode
	}

	if q.Home == "" && q.Identifier != "" {
		if q.Home, err = s.Destination(q.Identifier); err != nil {
			return a, err
		}
	}

	if q.Home = cmp.Or(q.Home, s.cfg.Own); q.Home == s.cfg.Own {
		return s.home.Ask(ctx, q), nil
	}

	if err := checkQuery(&q); err != nil {
		return a, err
	}

	if q.Operation == query.Code {
		return s.sendCode(ctx, q)
	}

	if belongsElsewhere(s.cfg.Registry.View(), q.Identifier, q.Home) { // a dishonest province would answer
		return a, errWrongHome
	}

	if a = s.remote.Ask(ctx, q); q.Operation == query.Copy && a.Outcome == query.Answered {
		a.Format = q.Format // the format that is checked, whatever the home calls it
		return a, s.copies.check(ctx, byIdentifier(q, &a), a.File)
	}

	a.File = nil
	return a, nil
}

// holdsStrayCode reports whether a live code, the short-lived secret that a holder's app shows, is
// in a member of q that is not meant for it. That happens when a scanner types into the wrong input
// field. The home province would read the code and write it into a record of use.
func holdsStrayCode(v *registry.View, q query.Query) bool {
	q.ID = ""
	if q.Operation == query.Code {
		q.Body = nil
	}

	all, err := strictjson.Marshal(q) // checkQuery refuses what cannot be encoded
	codes := v.CodePatterns()
	return (err == nil && codes.ContainsLiveCode(string(all))) || codes.IsLiveNumber(q.Purpose)
}

// Destination is like HomeOf, but also places two kinds of unlisted issuer, because existing
// clients cannot name a province. A region code in place of the issuer leads to that region's
// province. An office of the own province leads to the own store.
func (s *Sender) Destination(id string) (trust.Province, error) {
	v := s.cfg.Registry.View()
	id = identifier.Canonical(id)
	home, err := HomeOf(v, id)
	if !errors.Is(err, errNoHome) {
		return home, err
	}

	licence, _ := identifier.ParseName(id)
	if licence.Issuer == "" {
		return "", err
	}

	region, _ := identifier.HomeProvince(licence.Issuer)
	if v.Provinces[region].HasUsableList() && (len(licence.Issuer) != creditCodeLength || region == s.cfg.Own) {
		return region, nil
	}

	return "", err
}

// Temporary reports whether an error of HomeOf means "try later".
func Temporary(err error) bool { return errors.Is(err, errUnavailable) }

// HomeOf returns the province whose trust list names the issuer of a credential. Any province can
// list any authority, so among several the region in the issuer's code decides. It fails if that
// leaves no single province.
func HomeOf(v *registry.View, id string) (trust.Province, error) {
	licence, err := identifier.ParseName(id)
	if err != nil {
		return "", errIdentifier
	}

	lists := func(p *registry.Province) bool { return p.HasUsableList() && p.HasAuthority(licence.Issuer) }
	region, _ := identifier.HomeProvince(licence.Issuer)
	if p := v.Provinces[region]; lists(p) {
		return region, nil
	} else if v.National == nil || (p != nil && p.Entry != nil && !p.HasUsableList()) {
		return "", errUnavailable
	}

	var homes []trust.Province
	for code, p := range v.Provinces {
		if lists(p) {
			homes = append(homes, code)
		}
	}

	if len(homes) != 1 {
		return "", errNoHome
	}

	return homes[0], nil
}

// belongsElsewhere reports whether the province does not list the credential's issuer, and another
// does.
func belongsElsewhere(v *registry.View, id string, province trust.Province) bool {
	licence, _ := identifier.ParseName(id)
	if p := v.Provinces[province]; p != nil && p.HasAuthority(licence.Issuer) {
		return false
	}

	_, err := HomeOf(v, id)
	return err == nil
}

// Normalize fills in defaults, moves the compared credential and holder out of the fields, and
// removes the members that the operation ignores. It fails if a field has two values. Repeating it
// changes nothing.
func Normalize(q *query.Query) error {
	q.Holder.Name = names.Clean(q.Holder.Name)
	q.Holder.Number = names.Clean(q.Holder.Number)
	q.Identifier = identifier.Canonical(q.Identifier)
	switch q.Operation {
	case query.Copy:
		q.Format = cmp.Or(q.Format, "ofd")
	case query.Search, query.Identity, query.Code:
		q.Identifier = ""
	case query.Compare:
		return mergeFields(q)
	}

	return nil
}

// mergeFields gives each compared field one name and one value. Otherwise the store could compare
// another credential or person than the limits, the status log and the record of use see.
func mergeFields(q *query.Query) (err error) {
	fields := map[string]string{}
	merge := func(name, value string) string {
		if value = strings.TrimSpace(value); value != "" {
			switch name {
			case fieldIdentifier:
				value = identifier.Canonical(value)
			case fieldName, fieldNumber:
				value = names.Clean(value)
			}

			if fields[name] != "" && fields[name] != value {
				err = errTwoValues
			}

			fields[name] = value
		}

		return fields[name]
	}

	for name, value := range q.Fields {
		merge(dialect.LongName(strings.TrimSpace(name)), value)
	}

	q.Holder.Name = merge(fieldName, q.Holder.Name)
	q.Holder.Number = merge(fieldNumber, q.Holder.Number)
	q.Holder.NumberType = merge(dialect.HolderType, q.Holder.NumberType)
	q.Identifier = merge(fieldIdentifier, q.Identifier)
	q.Type = merge(fieldType, q.Type)
	q.Fields = fields
	delete(fields, fieldType) // the identifier contains the type, and not every store has it as a field
	return err
}

// checkQuery checks that q has the members that its operation needs.
func checkQuery(q *query.Query) error {
	if q.Check() != nil {
		return errForm
	}

	if _, err := identifier.ParseName(q.Identifier); err != nil && q.Identifier != "" {
		return errIdentifier
	}

	numbered := names.NumberKey(q.Holder.Number) != ""
	complete := q.Identifier != ""
	person := numbered && names.Key(q.Holder.Name) != ""
	switch q.Operation {
	case query.Objection:
		return nil
	case query.Consent, query.Code:
		complete = len(q.Body) > 0
	case query.Search:
		complete = q.Type != "" && numbered
	case query.Identity:
		complete = person
	case query.Compare:
		complete = complete || (person && q.Type != "")
	}

	switch {
	case !complete || q.Authority == "":
		return errIncomplete
	case len(q.Authority) > statuslog.MaxAuthorityBytes:
		return errForm
	case q.Purpose == "" &&
		(q.Operation == query.Info ||
			q.Operation == query.Copy ||
			q.Operation == query.Identity ||
			q.Operation == query.Code):
		// the record of use must state it
		return errPurpose
	}

	return nil
}
