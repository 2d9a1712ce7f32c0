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

func (*QueryRequest) maxSize() int { return query.MaxQueryBytes + cborOverhead }

func (r *QueryRequest) validate() error {
	return checkItemSizes("query", [][]byte{r.Query}, query.MaxQueryBytes)
}

// A QueryResponse carries an encrypted answer, or else the code of a refusal.
type QueryResponse struct {
	_       struct{} `cbor:",toarray"`
	Answer  []byte
	Refusal trust.RefusalCode
}

func (*QueryResponse) maxSize() int { return query.MaxAnswerBytes + cborOverhead }

func (r *QueryResponse) validate() error {
	if r.Refusal == "" {
		return checkItemSizes("answer", [][]byte{r.Answer}, query.MaxAnswerBytes)
	}

	if len(r.Answer) > 0 || !characters.ConsistsOf(string(r.Refusal), characters.Lower+"-", maxCodeBytes) {
		return trust.Refuse(trust.Malformed, "a query response must contain either an answer or a valid refusal code")
	}

	return nil
}
