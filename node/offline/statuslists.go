package offline

import (
	"fmt"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/bundle"
	"github.com/hutong-project/hutong/trust/tokenstatus"
)

// A place is where a status list belongs: the province whose trust list names its address.
type place struct {
	province trust.Province
	address  string
}

// A waiting status list is judged once all trust lists are there.
type waiting struct {
	line     int
	province trust.Province
	token    *tokenstatus.Token
}

// takeStatusList reads a status list and keeps it until the file ends.
func (in *reader) takeStatusList(l *bundle.StatusList, line int) error {
	token, err := tokenstatus.Parse(l.Token)
	if err != nil {
		return err
	}
	if in.bytes += len(token.Packed) + len(token.Message); in.bytes > MaxLogBytes {
		return trust.Refuse(trust.TooLarge, "logs and status lists have more than %d bytes; ask a node", MaxLogBytes)
	}
	in.waiting = append(in.waiting, waiting{line, l.Province, token})
	return nil
}

// adoptStatusLists puts those into the copy that a node would take.
func (in *reader) adoptStatusLists() {
	for _, w := range in.waiting {
		if err := in.adoptStatusList(w.province, w.token); err != nil {
			in.copy.Refused = append(in.copy.Refused, fmt.Sprintf("line %d: %v", w.line, err))
		}
	}
	in.waiting = nil
}

func (in *reader) adoptStatusList(code trust.Province, token *tokenstatus.Token) error {
	p := in.copy.View.Provinces[code]
	if p == nil {
		return trust.Refuse(trust.UnknownProvince, "%s is not in national list %d", code, in.national.Sequence)
	}
	if err := p.CheckStatusList(token); err != nil {
		return err
	}
	err := token.CheckTime(in.now, in.national.Policy.Skew)
	if refusal, refused := trust.AsRefusal(err); refused && refusal.Code != trust.Expired { // one that ended still tells what was revoked
		return err
	}
	at := place{code, token.Address}
	if before := in.copy.statusLists[at]; before != nil {
		if news, err := token.Replaces(before); !news {
			return err
		}
	}
	l := token.List // without what was signed
	in.copy.statusLists[at] = &l
	return nil
}

// StatusList is registry.StatusReader.StatusList.
func (c *Copy) StatusList(p trust.Province, address string) (*tokenstatus.List, error) {
	return c.statusLists[place{p, address}], nil
}
