package offline

import (
	"fmt"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/offline/bundle"
	"github.com/hutong-project/hutong/trust/status/tokenstatus"
)

// A listKey identifies a status list by its address and the province that lists it.
type listKey struct {
	province trust.Province
	address  string
}

// A waiting status list is verified after all trust lists have been read.
type waiting struct {
	line     int
	province trust.Province
	token    *tokenstatus.Token
}

// addStatusList parses a status list and queues it until the end of the file.
func (in *reader) addStatusList(l *bundle.StatusList, line int) error {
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

// adoptStatusLists adds the queued lists that a node would accept.
func (in *reader) adoptStatusLists() {
	for _, w := range in.waiting {
		if err := in.adoptStatusList(w.province, w.token); err != nil {
			in.copy.Refused = append(in.copy.Refused, fmt.Sprintf("line %d: %v", w.line, err))
		}
	}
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
	if refusal, refused := trust.AsRefusal(err); refused && refusal.Code != trust.Expired { // an expired list still proves revocations
		return err
	}
	at := listKey{code, token.Address}
	if before := in.copy.statusLists[at]; before != nil {
		if news, err := token.Replaces(before); !news {
			return err
		}
	}
	l := token.List // drops the signed bytes
	in.copy.statusLists[at] = &l
	return nil
}

// StatusList implements registry.StatusReader.
func (c *Copy) StatusList(p trust.Province, address string) (*tokenstatus.List, error) {
	return c.statusLists[listKey{p, address}], nil
}
