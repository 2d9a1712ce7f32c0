package licencestore

import (
	"context"
	"errors"

	"github.com/hutong-project/hutong/node/query/adapter"
	"github.com/hutong-project/hutong/node/query/sharing/dialect"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/names"
	"github.com/hutong-project/hutong/trust/query"
)

func (l *Licence) holders() []query.Holder {
	return names.SplitHolders(dialect.HolderFromFields(l.Fields))
}

func (l *Licence) toAdapterLicence() adapter.Licence {
	id, _ := identifier.ParseName(l.Identifier()) // Add has checked it
	return adapter.Licence{
		Identifier: id.Text(),
		Authority:  id.Issuer,
		Type:       id.Type,
		Holders:    l.holders(),
		Fields:     l.Fields,
		Status:     l.status(),
	}
}

// Find implements adapter.Adapter. The store has no local numbers.
func (h queryHandler) Find(_ context.Context, r adapter.FindRequest) (adapter.FindResponse, error) {
	response := adapter.FindResponse{Licences: []adapter.Licence{}}
	if r.LocalNumber != "" {
		return response, adapter.ErrNotOffered
	}

	licences, err := h.findLicences(&query.Query{Identifier: r.Identifier, Type: r.Type, Holder: r.Holder})
	if errors.Is(err, ErrNotFound) {
		return response, nil
	} else if err != nil {
		return response, err
	}

	for _, l := range licences {
		licence := l.toAdapterLicence()
		if licence.MatchHolder(query.Holder{Number: r.Holder.Number, NumberType: r.Holder.NumberType}) == query.Same {
			response.Licences = append(response.Licences, licence)
		}
	}

	return response, nil
}

// Copy implements adapter.Adapter.
func (h queryHandler) Copy(ctx context.Context, r adapter.CopyRequest) (adapter.CopyResponse, error) {
	answer := h.Ask(ctx, query.Query{
		Operation:  query.OpCopy,
		Identifier: r.Identifier,
		Purpose:    r.Cause,
		Format:     r.Format,
		Until:      r.Until,
	})
	switch answer.Outcome {
	case query.Answered:
		return adapter.CopyResponse{File: answer.File}, nil
	case query.NotProvided:
		return adapter.CopyResponse{}, adapter.ErrNotOffered
	case query.TryLater:
		return adapter.CopyResponse{}, errors.New("the database failed")
	}

	return adapter.CopyResponse{}, adapter.ErrRefused
}
