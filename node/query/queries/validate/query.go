// Package validate has the checks that both ends of a query make: of the query's members, of the
// province that may answer it, and of a file or photo in the answer. Neither end relies on the other.
// The errors are those of package refusal.
package validate

import (
	"cmp"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/node/query/queries/refusal"
	"github.com/hutong-project/hutong/node/query/sharing/dialect"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/names"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/pattern"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// Normalize fills in defaults, moves the compared credential and holder out of the fields, and
// removes the members that the operation ignores. It fails if a field has two values. It is
// idempotent.
func Normalize(q *query.Query) error {
	q.Holder.Name = names.Clean(q.Holder.Name)
	q.Holder.Number = names.Clean(q.Holder.Number)
	q.Identifier = identifier.Canonical(q.Identifier)
	switch q.Operation {
	case query.OpCopy:
		q.Format = cmp.Or(q.Format, "ofd")
	case query.OpSearch, query.OpIdentity, query.OpCode:
		q.Identifier = ""
	case query.OpCompare:
		return mergeFields(q)
	}

	return nil
}

// mergeFields gives each compared field one name and one value. Otherwise the store could compare a
// different credential or person from the one that the limits, the status log and the usage record
// refer to.
func mergeFields(q *query.Query) (err error) {
	fields := map[string]string{}
	merge := func(name, value string) string {
		if value = strings.TrimSpace(value); value != "" {
			switch name {
			case dialect.FieldIdentifier:
				value = identifier.Canonical(value)
			case dialect.FieldHolderName, dialect.FieldHolderNumber:
				value = names.Clean(value)
			}

			if fields[name] != "" && fields[name] != value {
				err = refusal.ErrConflictingValues
			}

			fields[name] = value
		}

		return fields[name]
	}

	for name, value := range q.Fields {
		merge(dialect.LongName(strings.TrimSpace(name)), value)
	}

	q.Holder.Name = merge(dialect.FieldHolderName, q.Holder.Name)
	q.Holder.Number = merge(dialect.FieldHolderNumber, q.Holder.Number)
	q.Holder.NumberType = merge(dialect.FieldHolderType, q.Holder.NumberType)
	q.Identifier = merge(dialect.FieldIdentifier, q.Identifier)
	q.Type = merge(dialect.FieldTypeCode, q.Type)
	q.Fields = fields
	delete(fields, dialect.FieldTypeCode) // the identifier contains the type, and not every store has it as a field
	return err
}

// operationsWithPurpose lists the operations whose usage record must state the purpose.
var operationsWithPurpose = []query.Operation{query.OpInfo, query.OpCopy, query.OpIdentity, query.OpCode}

// Query checks that q has the members that its operation needs.
func Query(q *query.Query) error {
	if q.Check() != nil {
		return refusal.ErrMalformedField
	}

	if _, err := identifier.ParseName(q.Identifier); err != nil && q.Identifier != "" {
		return refusal.ErrBadIdentifier
	}

	hasNumber := names.NumberKey(q.Holder.Number) != ""
	isComplete := q.Identifier != ""
	hasNameAndNumber := hasNumber && names.Key(q.Holder.Name) != ""
	switch q.Operation {
	case query.OpObjection:
		return nil
	case query.OpConsent, query.OpCode:
		isComplete = len(q.Body) > 0
	case query.OpSearch:
		isComplete = q.Type != "" && hasNumber
	case query.OpIdentity:
		isComplete = hasNameAndNumber
	case query.OpCompare:
		isComplete = isComplete || (hasNameAndNumber && q.Type != "")
	}

	switch {
	case !isComplete || q.Authority == "":
		return refusal.ErrMissingField
	case len(q.Authority) > statuslog.MaxAuthorityBytes:
		return refusal.ErrMalformedField
	case q.Purpose == "" && slices.Contains(operationsWithPurpose, q.Operation):
		return refusal.ErrPurposeNeeded
	}

	return nil
}

// ParseCodeRequest returns the body and the pattern of a Code query, provided that the trust lists
// allow this code to be sent to q.Home. Both the sender and the home province call it.
func ParseCodeRequest(v *registry.View, q *query.Query) (r query.CodeRequest, _ pattern.Pattern, _ error) {
	if strictjson.Unmarshal(q.Body, &r) != nil {
		return r, pattern.Pattern{}, refusal.ErrMalformedField
	}

	home, ok := v.CodePatterns().Recognize(string(r.Code)).SelectHome(q.Home, r.Pattern)
	if !ok || !home.MaySend || home.Province != q.Home || home.Pattern.ID != r.Pattern {
		return r, pattern.Pattern{}, refusal.ErrPatternMismatch
	}

	return r, home.Pattern, nil
}
