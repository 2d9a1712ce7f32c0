package home

import (
	"context"

	"github.com/hutong-project/hutong/node/query/adapter"
	"github.com/hutong-project/hutong/node/query/queries/refusal"
	"github.com/hutong-project/hutong/node/query/queries/validate"
	"github.com/hutong-project/hutong/node/query/sharing/dialect"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/names"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A credentialWithStatus is a credential together with its status in the status log.
type credentialWithStatus struct {
	identifier.Name                      // the identifier, if known
	verdict.RecordStatus                 // based on the log and on the dates that the store returned
	subjects             []trust.Subject // the first subject of each of its known names

	storeRecord    *adapter.Licence   // nil unless an adapter has returned it
	storeRecordErr error              // why the adapter returned no record
	searchResult   query.SearchResult // set by a search
}

func (c credentialWithStatus) isNotInForce() bool { return query.IsNotInForce(c.Status) }

// holders returns the credential's holders, given the fields that its store has returned.
func (c credentialWithStatus) holders(fields map[string]string) []query.Holder {
	if c.storeRecord != nil {
		return c.storeRecord.Holders
	}

	// The store was searched by number and number type.
	return names.SplitHolders(query.Holder{
		Name:   fields[dialect.FieldHolderName],
		Number: fields[dialect.FieldHolderNumber],
	})
}

// needsStoreCall reports whether the credential's fields and its status in the store are not known
// yet.
func (c credentialWithStatus) needsStoreCall() bool { return c.storeRecord == nil }

// lookupRecordStatus looks up a validated store record in the status log.
func (r *responder) lookupRecordStatus(ctx context.Context, l *adapter.Licence) (credentialWithStatus, error) {
	s := r.home.storeForLicence(l.Type, l.Authority)
	record := verdict.StoreRecord{
		Fields:           l.Fields,
		MayHaveUnknownID: l.Identifier == "" && (s == nil || !s.Settings.AllIdentifiers),
	}
	c, err := r.lookupStatus(ctx, record, l.Names()...)
	c.storeRecord = l
	return c, err
}

// lookupStatus returns the status of the record with the given names. If the record has an
// identifier, that is the first name.
func (r *responder) lookupStatus(
	ctx context.Context,
	record verdict.StoreRecord,
	licenceNames ...string,
) (cred credentialWithStatus, err error) {
	if record.Name, err = identifier.ParseName(licenceNames[0]); err != nil {
		return cred, refusal.ErrBadIdentifier
	}

	cred.Name = record.Name
	cfg := r.cfg
	cfg.Registry.Read(func(view *registry.View, store registry.StatusReader) {
		province := view.Provinces[cfg.LocalProvince]
		if view.CheckLogComplete(cfg.LocalProvince, cfg.Now()) != nil || !province.HasUsableList() {
			err = refusal.ErrUnavailable
			return
		}

		if !province.HasAuthority(cred.Issuer) && validate.BelongsElsewhere(view, licenceNames[0], cfg.LocalProvince) {
			err = refusal.ErrWrongHome
			return
		}

		for _, name := range licenceNames {
			var subjects []trust.Subject
			if subjects, err = cfg.credentialSubjects(province, name); err != nil {
				return
			}

			cred.subjects = append(cred.subjects, subjects[0])
		}

		cred.RecordStatus, err = verdict.JudgeRecord(view, store, province, record, verdict.Input{
			Now:         cfg.Now(),
			SubjectKeys: cfg.SubjectKeys,
			Budget:      budget.New(budget.Second, ctx.Done()),
		})
	})

	return cred, err
}

// credentialSubjects returns at least one subject. Without a subject key a credential can have
// neither a status nor a usage record.
func (c *Config) credentialSubjects(p *registry.Province, id string) ([]trust.Subject, error) {
	subjects, missingKeys := p.Subjects(c.SubjectKeys, id)
	switch {
	case missingKeys > 0:
		return nil, refusal.ErrUnavailable
	case len(subjects) == 0:
		return nil, refusal.ErrNoSubjectKey
	}

	return subjects, nil
}
