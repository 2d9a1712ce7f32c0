package policy

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"

	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

var auditLogNamePattern = regexp.MustCompile(`^[!-~]{1,128}$`)

// highWaterMarkOf returns the series and number of a statement, which become the high-water mark if
// it is signed. It returns nil for a kind that has no numbers.
//
// The series does not depend on the key, so replacing a key does not allow a number to be used
// again. Heads and lists are read with the verifiers' parser. With a parser of its own, a crafted
// payload could show one number to the key server and another to verifiers.
func highWaterMarkOf(kind string, payload []byte) (*keyclient.HighWaterMark, error) {
	newMark := func(series string, epoch, number uint64) *keyclient.HighWaterMark {
		return &keyclient.HighWaterMark{Series: series, Epoch: epoch, Number: number, Payload: sm3.Sum(payload)}
	}

	switch kind {
	case "head":
		h, err := head.ReadPayload(payload)
		if err != nil {
			return nil, err
		}

		return newMark("head/"+string(h.Province), h.Epoch, h.Sequence), nil
	case "trust-list":
		var l list.List
		if err := strictjson.Unmarshal(payload, &l); err != nil {
			return nil, err
		}

		if _, err := trust.ParseProvince(string(l.Province)); err != nil {
			return nil, err
		}

		return newMark("list/"+string(l.Province), l.Epoch, l.Number), nil
	case "national-list":
		var l national.List
		if err := strictjson.Unmarshal(payload, &l); err != nil {
			return nil, err
		}

		return newMark("national", 0, l.Sequence), nil
	case "audit-signature":
		var statement struct {
			Log    string       `json:"log"`
			Number uint64       `json:"number"`
			Chain  trust.Digest `json:"chain"`
		}
		if err := strictjson.Unmarshal(payload, &statement); err != nil {
			return nil, err
		}

		if !auditLogNamePattern.MatchString(statement.Log) {
			return nil, strconv.ErrSyntax
		}

		return newMark("audit/"+statement.Log, 0, statement.Number), nil
	}

	return nil, nil
}

// A DoubleSignError is the refusal to sign a statement whose number is not above the high-water
// mark of its series.
type DoubleSignError struct{ error }

// CheckSequence decides whether the key server may sign next, given last, the highest statement of
// the same series that it has signed. It returns a DoubleSignError if not.
//
// Two different statements with the same number are proof of equivocation, and other provinces stop
// trusting their signer. An honest signer can produce them too, after it was restored from a backup
// and has forgotten what it signed. So next must be higher than last, comparing the epoch first and
// then the number. Numbers may be skipped. A lower number is always refused, because only the last
// payload is remembered. The same number is allowed for the identical payload, so that a client
// whose response was lost can repeat its request.
func CheckSequence(last, next keyclient.HighWaterMark) (err error) {
	switch order := cmp.Or(cmp.Compare(next.Epoch, last.Epoch), cmp.Compare(next.Number, last.Number)); {
	case order < 0:
		err = fmt.Errorf("%s: (%d, %d) is below the high-water mark (%d, %d), which the key server has already signed",
			next.Series, next.Epoch, next.Number, last.Epoch, last.Number)
	case order == 0 && next.Payload != last.Payload:
		err = fmt.Errorf("%s: the key server has already signed a different payload as (%d, %d)",
			next.Series, next.Epoch, next.Number)
	default:
		return nil
	}

	return DoubleSignError{
		fmt.Errorf("%w; if nobody holds the statement that was already signed, stop the key server and run `hutong keys repair --reset-high-water-mark %s --dir DIR --reason TEXT`",
			err, next.Series),
	}
}
