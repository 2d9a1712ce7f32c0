package adapter

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/query"
)

// A Probe checks an adapter against the contract, with a licence that its store has.
type Probe struct {
	Adapter  Adapter
	Stranger Adapter // the same, called with a wrong token
	Use      Use
	Sample   identifier.Name
	Pattern  string // may be empty
	Code     []byte // an unused live code of Pattern that shows Sample; may be nil. The probe spends it.
}

// A Finding is the result of one rule. It contains no personal data.
type Finding struct {
	Rule string
	Err  error // nil if the rule holds; ErrNotOffered if it concerns an optional call that the adapter lacks
}

// Run checks the rules of docs/formats/adapter.md, under the names that they have there. Without
// the sample it ends early.
func (p Probe) Run(ctx context.Context) []Finding {
	own := p.request(p.Sample)
	_, err := p.Stranger.Find(ctx, own)
	all := []Finding{{
		"token",
		expect(errors.Is(err, ErrRefused), errors.New("a wrong token must get HTTP status 401")),
	}}
	sample, err := p.only(ctx, own)
	all = append(all, Finding{"find", required(err)})
	if err != nil {
		return all
	}

	for _, text := range sample.Names() {
		if name, _ := identifier.ParseName(text); (name.LocalNumber() == "") != (own.LocalNumber == "") {
			l, err := p.only(ctx, p.request(name))
			if err == nil {
				err = agrees(sample, l)
			}

			all = append(all, Finding{"other-number", err})
		}
	}

	all = append(all, Finding{"holders", p.holders(ctx, sample)}, Finding{"absent", required(p.absent(ctx, sample))})
	if p.Pattern != "" {
		all = append(all, Finding{"unknown-code", required(p.state(ctx, []byte(rand.Text()), Unknown))})
	}

	if p.Code != nil {
		all = append(all, Finding{"good-code", required(p.goodCode(ctx, sample))}, Finding{
			"used-code",
			required(p.state(ctx, p.Code, Used, Expired)),
		})
	}

	return all
}

func expect(ok bool, otherwise error) error {
	if ok {
		return nil
	}

	return otherwise
}

func required(err error) error {
	if errors.Is(err, ErrNotOffered) {
		return errors.New("HTTP status 501, but this call is needed")
	}

	return err
}

func (p Probe) request(n identifier.Name) FindRequest {
	r := FindRequest{Use: p.Use, Type: n.Type, Authority: n.Issuer, LocalNumber: n.LocalNumber()}
	if r.LocalNumber == "" {
		r.Identifier = n.Text()
	}

	return r
}

func (p Probe) find(ctx context.Context, r FindRequest) ([]Licence, error) {
	found, err := p.Adapter.Find(ctx, r)
	if err != nil {
		return nil, err
	}

	return found.Licences, found.Check(&r)
}

func (p Probe) only(ctx context.Context, r FindRequest) (Licence, error) {
	found, err := p.find(ctx, r)
	if err != nil {
		return Licence{}, err
	}

	if len(found) != 1 {
		return Licence{}, fmt.Errorf("%d licences have the sample's number, want 1", len(found))
	}

	return found[0], nil
}

// agrees checks that the sample is among some licences, with all its numbers and its status.
func agrees(sample Licence, among ...Licence) error {
	same := func(l Licence) bool { return slices.Equal(l.Names(), sample.Names()) && l.Status == sample.Status }
	return expect(
		slices.ContainsFunc(among, same),
		errors.New("the answer lacks the sample, or gives it other numbers or another status"),
	)
}

func (p Probe) holders(ctx context.Context, sample Licence) error {
	for _, h := range sample.Holders {
		if h.Number == "" || sample.HeldBy(h) != query.Same {
			return errors.New("a holder of the sample is masked or has no number")
		}

		found, err := p.find(ctx, FindRequest{Use: p.Use, Type: sample.Type, Holder: h})
		if err != nil {
			return err
		}

		if err := agrees(sample, found...); err != nil {
			return err
		}
	}

	return nil
}

// absent asks for a number that nobody has, and for the sample's local number under another type.
func (p Probe) absent(ctx context.Context, sample Licence) error {
	r := p.request(p.Sample)
	requests := []FindRequest{r, r}
	if r.LocalNumber != "" {
		requests[0].LocalNumber = rand.Text()
		requests[1].Type = sample.Type[:len(sample.Type)-3] + "000"
	} else {
		l, err := identifier.NewLicence(sample.Type, sample.Authority, rand.Text(), 1)
		if err != nil {
			return err
		}

		requests[0].Identifier = l.Text()
		requests = requests[:1]
	}

	for _, r := range requests {
		if _, err := p.find(ctx, r); err != nil { // Found.Check refuses any other licence
			return err
		}
	}

	return nil
}

func (p Probe) resolve(ctx context.Context, code []byte, want ...State) ([]Licence, error) {
	r, err := p.Adapter.Resolve(ctx, ResolveRequest{Use: p.Use, Pattern: p.Pattern, Code: code})
	if err != nil {
		return nil, err
	}

	if err := r.Check(); err != nil {
		return nil, err
	}

	return r.Licences, expect(slices.Contains(want, r.State), fmt.Errorf("the state is %s, want %s", r.State, want[0]))
}

func (p Probe) state(ctx context.Context, code []byte, want ...State) error {
	_, err := p.resolve(ctx, code, want...)
	return err
}

func (p Probe) goodCode(ctx context.Context, sample Licence) error {
	shown, err := p.resolve(ctx, p.Code, Good)
	if err != nil {
		return err
	}

	return agrees(sample, shown...)
}
