package queries

import (
	"context"

	"github.com/hutong-project/hutong/node/query/adapter"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A loggedCredential is a credential as the status log knows it.
type loggedCredential struct {
	identifier.Name                      // its identifier, if that is known
	verdict.RecordStatus                 // by the log, and by the dates that its store has returned
	subjects             []trust.Subject // the first subject of each of its known names

	record  *adapter.Licence // nil unless an adapter has returned it
	lacking error            // why the adapter has not
}

func (c loggedCredential) barred() bool { return query.IsNotInForce(c.Status) }

// concern looks up a credential in the status log and adds it to the concerns.
func (in *inquiry) concern(ctx context.Context, id string) error {
	c, err := in.lookUp(ctx, verdict.StoreRecord{}, id)
	if err == nil {
		in.concerns = append(in.concerns, c)
	}

	return err
}

// lookUpRecord looks up a checked record.
func (in *inquiry) lookUpRecord(ctx context.Context, l *adapter.Licence) (loggedCredential, error) {
	s := in.home.storeOf(l.Type, l.Authority)
	r := verdict.StoreRecord{
		Fields:   l.Fields,
		Unlinked: l.Identifier == "" && (s == nil || !s.Settings.AllIdentifiers),
	}
	c, err := in.lookUp(ctx, r, l.Names()...)
	c.record = l
	return c, err
}

// lookUp returns the status of the record with these names, of which the first is its identifier if
// it has one.
func (in *inquiry) lookUp(ctx context.Context, r verdict.StoreRecord, names ...string) (c loggedCredential, err error) {
	if r.Name, err = identifier.ParseName(names[0]); err != nil {
		return c, errIdentifier
	}

	c.Name = r.Name
	cfg := in.cfg
	cfg.Registry.Read(func(v *registry.View, store registry.StatusReader) {
		p := v.Provinces[cfg.Own]
		if v.CheckLogComplete(cfg.Own, cfg.Now()) != nil || !p.HasUsableList() {
			err = errUnavailable
			return
		}

		if !p.HasAuthority(c.Issuer) && belongsElsewhere(v, names[0], cfg.Own) {
			err = errWrongHome
			return
		}

		for _, name := range names {
			var all []trust.Subject
			if all, err = cfg.subjects(p, name); err != nil {
				return
			}

			c.subjects = append(c.subjects, all[0])
		}

		c.RecordStatus, err = verdict.JudgeRecord(v, store, p, r, verdict.Input{
			Now:         cfg.Now(),
			SubjectKeys: cfg.SubjectKeys,
			Budget:      budget.New(budget.Second, ctx.Done()),
		})
	})

	return c, err
}

// subjects returns at least one subject. Without a subject key a credential can have neither a
// status nor a record of use.
func (c *Config) subjects(p *registry.Province, id string) ([]trust.Subject, error) {
	all, missing := p.Subjects(c.SubjectKeys, id)
	switch {
	case missing > 0:
		return nil, errUnavailable
	case len(all) == 0:
		return nil, errNoSubjectKey
	}

	return all, nil
}
