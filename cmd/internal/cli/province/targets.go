package province

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/cmd/internal/nodeclient"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/security/settings"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

const (
	// covers the first election of a cluster whose nodes were started one after the other
	defaultWait = 30 * time.Second
	// for a node's state, so that a dead machine does not delay the others for long
	surveyTimeout = 5 * time.Second
	// while a node has not yet applied a document
	pollInterval = 100 * time.Millisecond
)

// nodeFlags are the flags of a command that talks to every node of the province.
type nodeFlags struct {
	addresses string
	tokenFile *string
	wait      time.Duration
}

func addNodeFlags(c *cobra.Command) *nodeFlags {
	f := &nodeFlags{tokenFile: cli.TokenFlag(c, cli.OperatorToken)}
	nodeclient.Flag(
		c.Flags(),
		&f.addresses,
		"address of a node; may be repeated (default: $HUTONG_NODE, or all nodes of the key directory or the profile)",
	)
	return f
}

func (f *nodeFlags) addWait(c *cobra.Command) {
	c.Flags().DurationVar(&f.wait, "wait", defaultWait, "how long to wait for a leader, and for the nodes to confirm")
}

// A target is one node, with the state that it last reported.
type target struct {
	*client.Client
	address string
	state   api.NodeState
	err     error // why it is not asked any more
	refusal error // why it did not take the settings; it may still take a list
}

func (t *target) settings() *api.SettingsState {
	return cmp.Or(t.state.Settings, new(api.SettingsState))
}

// failure returns why t is not asked any more, or else its refusal, or nil.
func (t *target) failure() error {
	if t.err != nil {
		return t.err
	}

	return t.refusal
}

// targets are the nodes that a command talks to, each directly.
type targets struct {
	c           *cobra.Command
	flags       *nodeFlags
	all         []*target
	province    trust.Province // empty if any will do
	anyProvince bool           // also accept the nodes of other provinces, which have this province's lists
	token       func() (string, error)
}

// open returns the nodes of --node or the environment, or else those of the directory p. Without p
// it falls back to the profile.
func (f *nodeFlags) open(c *cobra.Command, p *province.Province) (*targets, error) {
	s := &targets{c: c, flags: f, token: sync.OnceValues(func() (string, error) { return cli.ReadToken(*f.tokenFile) })}
	addresses, addressErr := cli.Nodes(c)
	inEffect, _, _ := cli.Profile() // Nodes has the error, if the profile is needed
	fallback := inEffect            // for the addresses that inEffect does not own
	if p != nil {
		ofDirectory, err := p.Profile(string(p.Code), "")
		if err != nil {
			return nil, err
		}

		fallback = ofDirectory
		s.province = p.Code

		// the profile may be another province's, or lack a new node
		if f.addresses == "" && os.Getenv(cli.NodeVariable) == "" {
			addresses = p.URLs()
			addressErr = nil
		}
	}

	if addressErr != nil {
		return nil, addressErr
	}

	addresses = slices.DeleteFunc(slices.Clone(addresses), func(a string) bool {
		return strings.HasPrefix(a, client.MirrorPrefix)
	})
	if len(addresses) == 0 {
		return nil, cli.ErrNoNode
	}

	// ReadToken gives out the profile's token only if the nodes of this flag are the profile's own.
	f.addresses = "" // Set appends
	if c.Flags().Set("node", strings.Join(addresses, ",")) != nil {
		return nil, cli.ErrNoNode
	}

	for _, address := range addresses {
		through := fallback
		if inEffect.Owns(address) {
			through = inEffect
		}

		n, err := nodeclient.OpenWith(through, address)
		if err != nil {
			s.close()
			return nil, err
		}

		s.all = append(s.all, &target{Client: n, address: address})
	}

	return s, nil
}

func (s *targets) close() {
	for _, t := range s.all {
		t.Close()
	}
}

// reached returns the nodes that have not failed.
func (s *targets) reached() []*target {
	return slices.DeleteFunc(slices.Clone(s.all), func(t *target) bool { return t.err != nil })
}

// each calls fn for all reached nodes at once, and waits.
func (s *targets) each(fn func(*target)) {
	var wg sync.WaitGroup
	for _, t := range s.reached() {
		wg.Go(func() { fn(t) })
	}

	wg.Wait()
}

// ask refreshes the state of t, or sets its error.
func (s *targets) ask(t *target) {
	ctx, cancel := context.WithTimeout(s.c.Context(), surveyTimeout)
	defer cancel()

	t.state, t.err = t.Node(ctx)
	switch {
	case errors.Is(t.err, context.DeadlineExceeded):
		t.err = fmt.Errorf("no answer within %s; check the machine and the network", surveyTimeout)
	case t.err != nil || s.anyProvince:
	case t.state.Kind != api.KindNode:
		t.err = errors.New("it is a mirror; name a node with --node")
	case s.province != "" && t.state.Province != s.province:
		t.err = trust.Refuse(trust.ForeignProvince, "it is a node of %s; name a node of %s with --node",
			t.state.Province, s.province)
	}
}

// survey asks the nodes for their state. It fails if none answers.
func (s *targets) survey() error {
	s.each(s.ask)
	if len(s.reached()) == 0 {
		return fmt.Errorf("asking %s: %w", s.all[0].address, s.all[0].err)
	}

	return nil
}

// until calls done until it returns true, the time of --wait has passed, or the command is interrupted.
func (s *targets) until(pause time.Duration, done func() bool) {
	for deadline := time.Now().Add(s.flags.wait); !done() && time.Now().Before(deadline); {
		select {
		case <-time.After(pause):
		case <-s.c.Context().Done():
			return
		}
	}
}

// submit sends a list through Raft: it tries the nodes in turn while they lack a leader, until one
// accepts or refuses it.
func (s *targets) submit(send func(*client.Client) (api.ListAccepted, error)) (err error) {
	err = cli.ErrNoNode
	announce := sync.OnceFunc(func() {
		cli.Stderr(s.c).Printf("waiting for the cluster to elect a leader and become ready\n")
	})

	s.until(5*pollInterval, func() bool {
		for _, t := range s.reached() {
			if _, err = send(t.Client); cli.ExitCode(err) != cli.ExitCouldNotRun {
				return true
			}
		}

		announce()
		return false
	})

	return err
}

// withToken calls fn with the operator's token.
func withToken[T any](s *targets, fn func(token string) (T, error)) (none T, _ error) {
	token, err := s.token()
	if err != nil {
		return none, err
	}

	return fn(token)
}

// provinceState returns what t reports of the province.
func (s *targets) provinceState(t *target) api.ProvinceState {
	at := slices.IndexFunc(t.state.Provinces, func(p api.ProvinceState) bool { return p.Province == s.province })
	if at >= 0 {
		return t.state.Provinces[at]
	}

	return api.ProvinceState{}
}

// newest returns the node that has applied the most. There must be a reached node.
func (s *targets) newest() *target {
	return slices.MaxFunc(s.reached(), func(a, b *target) int { return cmp.Compare(a.state.Applied, b.state.Applied) })
}

// newestList returns the digest of the trust list in force, or zero.
func (s *targets) newestList() trust.Digest { return s.provinceState(s.newest()).TrustListDigest }

// trustList returns the list with a digest, or nil for zero. It fetches the list unless it is
// known, which may be nil.
func (s *targets) trustList(digest trust.Digest, known *list.Document) (*list.Document, error) {
	switch {
	case digest.IsZero():
		return nil, nil
	case known != nil && known.Digest == digest:
		return known, nil
	}

	raw, err := s.newest().Raw(s.c.Context(), fmt.Sprintf("/v1/trust-lists/%s?digest=%s", s.province, digest))
	if err != nil {
		return nil, err
	}

	d, err := list.Read(raw)
	if err != nil {
		return nil, err
	}

	if d.Digest != digest {
		return nil, trust.Refuse(trust.DigestMismatch, "trust list of %s has digest %s, the head pins %s",
			s.province, d.Digest.Short(), digest.Short())
	}

	return d, nil
}

// importNational imports the national lists that the nodes have beyond the directory's. Each must
// follow the one before, so a node is not trusted.
func (s *targets) importNational(p *province.Province) error {
	if p.NationalList == nil {
		return province.ErrNoNationalList
	}

	if len(s.reached()) == 0 {
		return nil
	}

	t := s.newest()
	held := p.NationalList
	for t.state.National != nil && held.Sequence < t.state.National.Sequence {
		next, err := t.importNextNational(s.c.Context(), p, held)
		if err != nil {
			return fmt.Errorf(
				"importing national list %d from %s: %w; get the newest from the coordinator, and run `hutong province join FILE`",
				held.Sequence+1,
				t.address,
				err,
			)
		}

		held = next
		cli.PreviewWriter(s.c).Printf("imported national list %d from the nodes\n", held.Sequence)
	}

	return nil
}

// importNextNational fetches the national list after held, and imports it into p.
func (t *target) importNextNational(
	ctx context.Context,
	p *province.Province,
	held *national.Document,
) (*national.Document, error) {
	raw, err := t.Raw(ctx, fmt.Sprintf("/v1/national-list?sequence=%d", held.Sequence+1))
	if err != nil {
		return nil, err
	}

	next, err := national.Read(raw)
	if err != nil {
		return nil, err
	}

	if err := next.CheckFollows(held); err != nil {
		return nil, err
	}

	if _, err := p.ImportNationalList(raw); err != nil {
		return nil, err
	}

	return next, nil
}

// settingsAhead returns a node of the province whose settings another copy of the directory has
// signed after last, or nil.
func (s *targets) settingsAhead(last *settings.Signed) (ahead *target) {
	last = cmp.Or(last, new(settings.Signed))
	for _, t := range s.reached() {
		has := t.settings().InForce
		isAhead := t.state.Province == s.province && has.Number >= last.Number && has.Digest != last.Digest
		isHighest := ahead == nil || has.Number > ahead.settings().InForce.Number
		if isAhead && isHighest {
			ahead = t
		}
	}

	return ahead
}
