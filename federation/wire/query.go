package wire

import (
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/characters"
	"github.com/hutong-project/hutong/trust/query"
)

// A QueryRequest carries an encrypted query (docs/formats/query.md).
type QueryRequest struct {
	_     struct{} `cbor:",toarray"`
	Query []byte
}

func (*QueryRequest) limit() int { return query.MaxQueryBytes + overhead }

func (m *QueryRequest) check() error {
	return checkItems("query", [][]byte{m.Query}, query.MaxQueryBytes)
}

// A QueryResponse carries an encrypted answer, or else the code of a refusal.
type QueryResponse struct {
	_       struct{} `cbor:",toarray"`
	Answer  []byte
	Refusal trust.RefusalCode
}

func (*QueryResponse) limit() int { return query.MaxAnswerBytes + overhead }

func (m *QueryResponse) check() error {
	if m.Refusal == "" {
		return checkItems("answer", [][]byte{m.Answer}, query.MaxAnswerBytes)
	}

	if len(m.Answer) > 0 || !characters.ConsistsOf(string(m.Refusal), characters.Lower+"-", maxCode) {
		return trust.Refuse(trust.Malformed, "want either an answer or the code of a refusal")
	}

	return nil
}
