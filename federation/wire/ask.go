package wire

import (
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/ask"
	"github.com/hutong-project/hutong/trust/encoding/characters"
)

// An AskRequest carries an encrypted question (docs/formats/ask.md).
type AskRequest struct {
	_        struct{} `cbor:",toarray"`
	Question []byte
}

func (*AskRequest) limit() int { return ask.MaxQuestionBytes + overhead }

func (m *AskRequest) check() error {
	return checkItems("question", [][]byte{m.Question}, ask.MaxQuestionBytes)
}

// An AskResponse carries an encrypted answer, or else the code of a refusal.
type AskResponse struct {
	_       struct{} `cbor:",toarray"`
	Answer  []byte
	Refusal trust.RefusalCode
}

func (*AskResponse) limit() int { return ask.MaxAnswerBytes + overhead }

func (m *AskResponse) check() error {
	if m.Refusal == "" {
		return checkItems("answer", [][]byte{m.Answer}, ask.MaxAnswerBytes)
	}
	if len(m.Answer) > 0 || !characters.Only(string(m.Refusal), characters.Lower+"-", maxCode) {
		return trust.Refuse(trust.Malformed, "want either an answer or the code of a refusal")
	}
	return nil
}
