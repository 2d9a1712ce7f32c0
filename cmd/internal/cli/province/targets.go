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
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

const (
	// defaultWait is long enough for the first election in a cluster whose nodes were started one
	// after the other.
	defaultWait = 30 * time.Second
	// nodeStateTimeout limits a request for a node's state, so that a dead machine does not delay
	// the others for long.
	nodeStateTimeout = 5 * time.Second
	// pollInterval is the time between polls of a node that has not yet applied a document.
	pollInterval = 100 * time.Millisecond
)

// nodeFlags are the flags of a command that talks to every node of the province.
type nodeFlags struct {
	addresses string
	tokenFile *string
	maxWait   time.Duration
}

func addNodeFlags(c *cobra.Command) *nodeFlags {
	f := addNodeAddressFlag(c)
	f.tokenFile = cli.TokenFlag(c, cli.OperatorTokenUsage)
	return f
}

// addNodeAddressFlag is like addNodeFlags, for a command that needs no token.
func addNodeAddressFlag(c *cobra.Command) *nodeFlags {
	f := new(nodeFlags)
	nodeclient.AddNodeFlag(c.Flags(), &f.addresses,
		"address of a node; may be repeated (default: $HUTONG_NODE, or all nodes of the key directory or the profile)")
	return f
}

func (f *nodeFlags) addWaitFlag(c *cobra.Command) {
	c.Flags().
		DurationVar(&f.maxWait, "wait", defaultWait, "how long to wait for a leader, and for the nodes to confirm")
}

// A targetNode is one node, with the state that it last reported.
type targetNode struct {
	*client.Client
	address     string
	state       api.NodeState
	stateErr    error // why the node is no longer contacted
	timedOut    bool  // whether stateErr is a timeout
	settingsErr error // why the node did not accept the settings; it may still accept a list
}

func (t *targetNode) settingsState() *api.SettingsState {
	return cmp.Or(t.state.Settings, new(api.SettingsState))
}

// firstError returns stateErr if it is set, and otherwise settingsErr, which may be nil.
func (t *targetNode) firstError() error {
	if t.stateErr != nil {
		return t.stateErr
	}

	return t.settingsErr
}

// A targetSet holds the nodes that a command talks to. Each node is contacted directly.
type targetSet struct {
	cmd              *cobra.Command
	flags            *nodeFlags
	nodes            []*targetNode
	province         trust.Province // empty if any province is acceptable
	allowAnyProvince bool           // also accept the nodes of other provinces, which have this province's lists
	readToken        func() (string, error)
}

// openTargets opens the nodes specified by --node or the environment, or else those of the key
// directory p. If p is nil, it falls back to the profile.
func (f *nodeFlags) openTargets(c *cobra.Command, p *province.Province) (*targetSet, error) {
	nodes := &targetSet{
		cmd:       c,
		flags:     f,
		readToken: sync.OnceValues(func() (string, error) { return cli.ReadToken(*f.tokenFile) }),
	}
	addresses, addressErr := cli.NodeAddresses(c)
	activeProfile, _, _ := cli.CurrentProfile() // cli.NodeAddresses reports the error if the profile is needed
	fallbackProfile := activeProfile            // for the addresses that activeProfile does not own
	if p != nil {
		dirProfile, err := p.NewProfile(string(p.Code), "")
		if err != nil {
			return nil, err
		}

		fallbackProfile = dirProfile
		nodes.province = p.Code

		// The profile may belong to a different province, or be missing a new node.
		if f.addresses == "" && os.Getenv(cli.NodeVariable) == "" {
			addresses = p.NodeURLs()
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

	// ReadToken returns the profile's token only if the nodes in this flag belong to the profile.
	f.addresses = "" // Set appends
	if c.Flags().Set("node", strings.Join(addresses, ",")) != nil {
		return nil, cli.ErrNoNode
	}

	for _, address := range addresses {
		nodeProfile := fallbackProfile
		if activeProfile.HasAddresses(address) {
			nodeProfile = activeProfile
		}

		n, err := nodeclient.OpenWithProfile(nodeProfile, address)
		if err != nil {
			nodes.close()
			return nil, err
		}

		nodes.nodes = append(nodes.nodes, &targetNode{Client: n, address: address})
	}

	return nodes, nil
}

func (s *targetSet) close() {
	for _, t := range s.nodes {
		t.Close()
	}
}

// reachable returns the nodes that have not failed.
func (s *targetSet) reachable() []*targetNode {
	return slices.DeleteFunc(slices.Clone(s.nodes), func(t *targetNode) bool { return t.stateErr != nil })
}

// forEachReachable calls fn concurrently for all reachable nodes, and waits for the calls to
// return.
func (s *targetSet) forEachReachable(fn func(*targetNode)) {
	var wg sync.WaitGroup
	for _, t := range s.reachable() {
		wg.Go(func() { fn(t) })
	}

	wg.Wait()
}

// refreshState refreshes the state of t, or sets its error.
func (s *targetSet) refreshState(t *targetNode) {
	ctx, cancel := context.WithTimeout(s.cmd.Context(), nodeStateTimeout)
	defer cancel()

	t.state, t.stateErr = t.Node(ctx)
	t.timedOut = errors.Is(t.stateErr, context.DeadlineExceeded)
	switch {
	case t.timedOut:
		t.stateErr = fmt.Errorf("no response within %s; check the machine and the network", nodeStateTimeout)
	case t.stateErr != nil || s.allowAnyProvince:
	case t.state.Kind != api.KindNode:
		t.stateErr = errors.New("this server is a mirror; specify a node with --node")
	case s.province != "" && t.state.Province != s.province:
		t.stateErr = trust.Refuse(trust.ForeignProvince, "this node belongs to %s; specify a node of %s with --node",
			t.state.Province, s.province)
	}
}

// refreshStates asks the nodes for their state. It fails if no node responds.
func (s *targetSet) refreshStates() error {
	s.forEachReachable(s.refreshState)
	if len(s.reachable()) == 0 {
		return fmt.Errorf("asking %s: %w", s.nodes[0].address, s.nodes[0].stateErr)
	}

	return nil
}

// pollUntil calls done until it returns true, --wait has elapsed, or the command is interrupted.
func (s *targetSet) pollUntil(interval time.Duration, done func() bool) {
	for deadline := time.Now().Add(s.flags.maxWait); !done() && time.Now().Before(deadline); {
		select {
		case <-time.After(interval):
		case <-s.cmd.Context().Done():
			return
		}
	}
}

// submitList sends a list through Raft. While there is no leader, it tries the nodes in turn until
// one of them accepts or refuses the list.
func (s *targetSet) submitList(send func(*client.Client) (api.ListAccepted, error)) (err error) {
	err = cli.ErrNoNode
	announceWaitOnce := sync.OnceFunc(func() {
		cli.Stderr(s.cmd).Printf("waiting for the cluster to elect a leader and become ready\n")
	})

	s.pollUntil(5*pollInterval, func() bool {
		for _, t := range s.reachable() {
			if _, err = send(t.Client); cli.ExitCode(err) != cli.ExitCouldNotRun {
				return true
			}
		}

		announceWaitOnce()
		return false
	})

	return err
}

// withToken calls fn with the operator's token.
func withToken[T any](s *targetSet, fn func(token string) (T, error)) (zero T, _ error) {
	token, err := s.readToken()
	if err != nil {
		return zero, err
	}

	return fn(token)
}

// provinceState returns what t reports about the province.
func (s *targetSet) provinceState(t *targetNode) api.ProvinceState {
	i := slices.IndexFunc(t.state.Provinces, func(p api.ProvinceState) bool { return p.Province == s.province })
	if i >= 0 {
		return t.state.Provinces[i]
	}

	return api.ProvinceState{}
}

// mostUpToDate returns the node with the highest applied index. At least one node must be
// reachable.
func (s *targetSet) mostUpToDate() *targetNode {
	return slices.MaxFunc(
		s.reachable(),
		func(a, b *targetNode) int { return cmp.Compare(a.state.Applied, b.state.Applied) },
	)
}

// trustListDigestInForce returns the digest of the trust list in force, or zero.
func (s *targetSet) trustListDigestInForce() trust.Digest {
	return s.provinceState(s.mostUpToDate()).TrustListDigest
}

// fetchTrustList returns the trust list with the given digest, or nil if the digest is zero. It
// does not contact a node if knownList, which may be nil, has that digest.
func (s *targetSet) fetchTrustList(digest trust.Digest, knownList *list.Document) (*list.Document, error) {
	switch {
	case digest.IsZero():
		return nil, nil
	case knownList != nil && knownList.Digest == digest:
		return knownList, nil
	}

	ctx, stop := cli.ShowTransfer(s.cmd, cli.Transfer{Name: phrase.New("downloading the trust list")})
	raw, err := s.mostUpToDate().FetchRaw(ctx, fmt.Sprintf("/v1/trust-lists/%s?digest=%s", s.province, digest))
	stop()
	if err != nil {
		return nil, err
	}

	trustList, err := list.Read(raw)
	if err != nil {
		return nil, err
	}

	if trustList.Digest != digest {
		return nil, trust.Refuse(trust.DigestMismatch, "trust list of %s has digest %s, the head pins %s",
			s.province, trustList.Digest.Short(), digest.Short())
	}

	return trustList, nil
}

// importNationalLists imports the nodes' national lists that are newer than the key directory's.
// Each list must follow its predecessor, so the node does not have to be trusted.
func (s *targetSet) importNationalLists(p *province.Province) error {
	if p.NationalList == nil {
		return province.ErrNoNationalList
	}

	if len(s.reachable()) == 0 || s.isAwaitingMove(p) {
		return nil
	}

	node := s.mostUpToDate()
	currentList := p.NationalList
	for node.state.National != nil && currentList.Sequence < node.state.National.Sequence {
		nextList, err := node.importNextNationalList(s.cmd.Context(), p, currentList)
		if err != nil {
			return fmt.Errorf("importing national list %d from %s: %w; get the newest list from the coordinator, and run `hutong province join FILE`",
				currentList.Sequence+1, node.address, err)
		}

		currentList = nextList
		cli.PreviewPrinter(s.cmd).Printf("imported national list %d from the nodes\n", currentList.Sequence)
	}

	return nil
}

// importNextNationalList fetches the national list that follows currentList, and imports it into p.
func (t *targetNode) importNextNationalList(
	ctx context.Context,
	p *province.Province,
	currentList *national.Document,
) (*national.Document, error) {
	raw, err := t.FetchRaw(ctx, fmt.Sprintf("/v1/national-list?sequence=%d", currentList.Sequence+1))
	if err != nil {
		return nil, err
	}

	nextList, err := national.Read(raw)
	if err != nil {
		return nil, err
	}

	if err := nextList.CheckFollows(currentList); err != nil {
		return nil, err
	}

	if _, err := p.ImportNationalList(raw); err != nil {
		return nil, err
	}

	return nextList, nil
}

// nodeWithNewerSettings returns a node of the province whose settings were signed after
// lastSettings by another copy of the key directory, or nil if there is none.
func (s *targetSet) nodeWithNewerSettings(lastSettings *settings.SignedDocument) (nodeAhead *targetNode) {
	lastSettings = cmp.Or(lastSettings, new(settings.SignedDocument))
	for _, t := range s.reachable() {
		stamp := t.settingsState().InForce
		isAhead := t.state.Province == s.province && stamp.Number >= lastSettings.Number &&
			stamp.Digest != lastSettings.Digest
		isHighest := nodeAhead == nil || stamp.Number > nodeAhead.settingsState().InForce.Number
		if isAhead && isHighest {
			nodeAhead = t
		}
	}

	return nodeAhead
}
