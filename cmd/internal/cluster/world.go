package cluster

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/hutong-project/hutong/node/access"
	"github.com/hutong-project/hutong/node/ceremony/authority"
	"github.com/hutong-project/hutong/node/ceremony/coordinator"
	"github.com/hutong-project/hutong/node/ceremony/province"
	"github.com/hutong-project/hutong/node/client"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/identifier"
	"github.com/hutong-project/hutong/trust/national"
)

const (
	nationalDays  = 30 // how long national lists are good for
	listDays      = 7  // and trust lists
	grantedBefore = 10 * time.Minute
)

// A World is a national coordinator and the provinces that it admits, with their authorities, keys and signed lists: all of it in folders
// below one, made as the commands make them. It is used by one goroutine at a time, but for Until.
type World struct {
	Dir         string
	Binary      string // what nodes are started from: hutong, or a program that starts like it
	Passphrase  string // of all keys
	Coordinator *coordinator.Coordinator
	National    *national.Document // the last list that Sign signed; nil: none
	Provinces   []*Province
}

// CreateWorld makes the folder of the coordinator below dir.
func CreateWorld(dir, binary, passphrase string, o coordinator.Options) (*World, error) {
	w := &World{Dir: dir, Binary: binary, Passphrase: passphrase}
	var err error
	w.Coordinator, err = coordinator.Create(filepath.Join(dir, "national"), w.Pass(), o, now())
	return w, err
}

// Pass returns the passphrase of all keys.
func (w *World) Pass() []byte { return []byte(w.Passphrase) }

// Sign signs the next national list with as many keys as it takes.
func (w *World) Sign() error {
	for i := range w.Coordinator.Draft.Threshold {
		if _, err := w.Coordinator.Sign(w.Coordinator.KeyFile(i), w.Pass(), now(), nationalDays); err != nil {
			return err
		}
	}
	var err error
	if w.National, err = w.Coordinator.ToPublish(); err != nil {
		return err
	}
	return w.Coordinator.Published()
}

// A Province has a folder, and nodes once they are launched.
type Province struct {
	*province.Province
	Files     []string         // the nodes' configurations
	Clients   []*client.Client // one a node
	Processes []*Process       // likewise; nil: it does not run

	world *World
}

// Province makes the folder of a province that is to have these nodes.
func (w *World) Province(code trust.Province, nodes []province.Addresses) (*Province, error) {
	made, err := province.Create(filepath.Join(w.Dir, string(code)), w.Pass(), province.Options{Code: code, Nodes: nodes})
	if err != nil {
		return nil, err
	}
	p := &Province{Province: made, world: w}
	w.Provinces = append(w.Provinces, p)
	return p, nil
}

// Admit puts p, whose authorities may issue these types, into the next national list.
func (p *Province) Admit(types ...string) error {
	request, err := os.ReadFile(filepath.Join(p.Dir(), province.RequestFile))
	if err != nil {
		return err
	}
	_, err = p.world.Coordinator.Admit(request, coordinator.Terms{Types: types}, p.world.Pass(), now())
	return err
}

// Inform has p take in the national list and its CA certificate. It returns the nodes' configurations, which are written then.
func (p *Province) Inform() (files []string, err error) {
	ca, err := os.ReadFile(p.world.Coordinator.CertificateFile(p.Code))
	if err != nil {
		return nil, err
	}
	return p.ImportNational(p.world.National.Raw, ca)
}

// An Authority issues credentials and says what becomes of them.
type Authority struct {
	*authority.Authority
	Token       string // for the nodes of its province
	Certificate []byte // of its credential key; nil until Grant
}

// Establish makes the folder of an authority whose anchor is to have this id. number tells the codes of a province's authorities apart.
func (p *Province) Establish(number int, id, name string) (*Authority, error) {
	code, err := identifier.MakeUSCC("11", string(p.Code), fmt.Sprintf("%08d", number))
	if err != nil {
		return nil, err
	}
	a := new(Authority)
	if a.Authority, err = authority.Create(filepath.Join(p.Dir(), id), p.world.Pass(), p.Code, string(code), name, id); err != nil {
		return nil, err
	}
	a.Token, err = access.AddToken(p.TokensFile(), id, string(code))
	return a, err
}

// Grant puts a into the next trust list of p, which must be informed. Without g.Since it was granted ten minutes ago.
func (p *Province) Grant(a *Authority, g province.AnchorGrant) error {
	request, err := os.ReadFile(filepath.Join(p.Dir(), a.ID, authority.RequestFile))
	if err != nil {
		return err
	}
	g.Since = cmp.Or(g.Since, now().Add(-grantedBefore))
	anchor, err := p.List.AddAnchor(request, g, p.world.Pass(), now())
	if err == nil {
		a.Certificate = anchor.Certificate
	}
	return err
}

// PublishNational has the cluster of p take the national list.
func (p *Province) PublishNational(ctx context.Context) error {
	return p.offer(ctx, "the national list", func(ctx context.Context, c *client.Client) error {
		_, err := c.PublishNational(ctx, p.world.National.Raw)
		return err
	})
}

// SignList signs the next trust list of p.
func (p *Province) SignList() ([]byte, error) {
	if _, err := p.List.Sign(p.ListKeyFile(0), p.world.Pass(), now(), listDays); err != nil {
		return nil, err
	}
	d, err := p.List.ToPublish()
	if err != nil {
		return nil, err
	}
	return d.Raw, nil
}

// PublishList signs the next trust list of p and has its cluster take it.
func (p *Province) PublishList(ctx context.Context) error {
	raw, err := p.SignList()
	if err != nil {
		return err
	}
	if err := p.offer(ctx, "its trust list", func(ctx context.Context, c *client.Client) error {
		_, err := c.PublishList(ctx, raw)
		return err
	}); err != nil {
		return err
	}
	return p.List.Published()
}

// offer hands something to the leader of p, again while there is none.
func (p *Province) offer(ctx context.Context, what string, hand func(context.Context, *client.Client) error) error {
	return p.world.Until(ctx, "the cluster of "+string(p.Code)+" to take "+what, time.Minute, func(ctx context.Context) error {
		i, err := p.Leader(ctx)
		if err != nil {
			return err
		}
		err = authority.Outcome(hand(ctx, p.Clients[i]))
		if r, refused := trust.AsRefusal(err); refused && r.Code != trust.NotReady {
			return Final(err)
		}
		return err
	})
}

func now() trust.Time { return trust.TimeOf(time.Now()) }
