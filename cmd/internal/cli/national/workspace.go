package national

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator/signer"
	"github.com/hutong-project/hutong/cmd/internal/admin/founding"
	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/cmd/internal/nodeclient"
	"github.com/hutong-project/hutong/cmd/internal/profile"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/progress"
	"github.com/hutong-project/hutong/trust/registry/national"
)

var coordinatorDir = cli.KeyDirLoader[*coordinator.Coordinator]{
	FlagUsage: "the coordinator's or a signer's key directory",
	Load:      coordinator.Load,
}

// probeTimeout bounds the first request to a node, so that an unreachable node delays offline work
// only briefly.
const probeTimeout = 5 * time.Second

// A workspace is the directory and the node with which a command works.
type workspace struct {
	cmd           *cobra.Command
	dir           *string
	offline       bool
	nodeAddresses string // comma-separated; empty if no node is known

	// A command may set these fields before it calls runInDir.
	excludedProvince trust.Province // The nodes of excludedProvince are never chosen as the default.
	keyFileFlag      *string
	listFromFile     *national.Document // the list on the command line
	isReadOnly       bool               // the command may use any node, because it posts no draft

	coord         *coordinator.Coordinator // nil outside a coordinator's directory
	members       []national.Province      // of the newest known list
	hasProbedNode bool
	listInForce   *national.Document // according to the node; nil if the node has no list or was not reached
	nodeErr       error              // why the node was not reached, or its lists were not accepted
}

// addWorkspaceFlags adds --dir, --node and --offline.
func addWorkspaceFlags(c *cobra.Command) *workspace {
	w := &workspace{cmd: c, dir: cli.DirFlag(c, coordinatorDir.FlagUsage), keyFileFlag: new(string)}
	nodeclient.AddNodeFlag(c.Flags(), &w.nodeAddresses,
		"address of a node; may be repeated (default: $HUTONG_NODE, the profile, or the first node of the oldest member)")
	c.Flags().BoolVar(&w.offline, "offline", false, "do not contact any node")
	c.MarkFlagsMutuallyExclusive("node", "offline")
	return w
}

// isFlagSet reports whether a flag is set on the command line.
func (w *workspace) isFlagSet(flag string) bool { return w.cmd.Flags().Changed(flag) }

// firstNode returns the first node address. Drafts stay at one node, so a signer must not fail over
// to another.
func (w *workspace) firstNode() string {
	address, _, _ := strings.Cut(w.nodeAddresses, ",")
	return address
}

func (w *workspace) listSource() listSource { return listSource{w.cmd.Context(), w.firstNode()} }

var errNoNode = errors.New("no node is configured; specify the coordinator's key directory with --dir (in a pilot, `--dir national`), specify a node with --node, or copy the newest national.json into this directory")

// checkHasNode fails if no node is known.
func (w *workspace) checkHasNode() error {
	if w.nodeAddresses == "" {
		return errNoNode
	}

	return nil
}

// runInDir chooses the node and calls action. In a coordinator's directory it holds the lock,
// merges in what was signed elsewhere before the action, and updates national.json afterwards.
func (w *workspace) runInDir(action func() error) error {
	if !coordinator.IsKeyDir(*w.dir) {
		if err := w.chooseNode(w.signerKnownMembers()); err != nil {
			return err
		}

		err := action()
		if errors.As(err, new(x509.UnknownAuthorityError)) && w.members == nil &&
			coordinator.SignerListFile(*w.dir) != "" {
			return fmt.Errorf("the certificate of %s is not from a trusted CA; copy the coordinator's national.json into this directory, because it names the nodes and their CAs",
				w.firstNode())
		}

		return err
	}

	return coordinatorDir.RunLocked(w.cmd, *w.dir, func(coord *coordinator.Coordinator) error {
		w.coord = coord
		warnings, err := coord.ImportExchangeFile()
		w.printWarnings(warnings)
		if err != nil {
			return err
		}

		if err := w.chooseNodeAndSync(); err != nil {
			return err
		}

		err = action()
		_, exchangeFileErr := coord.UpdateExchangeFile(cli.Now())
		if err != nil {
			return err
		}

		return exchangeFileErr
	})
}

// defaultToPilotDir selects the coordinator's directory inside a pilot's key directory, unless --dir
// is set. The commands in the task list then work as they are.
func (w *workspace) defaultToPilotDir() {
	isInPilot := province.IsKeyDir(".") && coordinator.IsKeyDir(founding.PilotCoordinatorDir)
	if isInPilot && !w.isFlagSet("dir") {
		*w.dir = founding.PilotCoordinatorDir
	}
}

// withCoordinator is like runInDir, for an action that needs the coordinator's directory.
func (w *workspace) withCoordinator(action func(*coordinator.Coordinator) error) error {
	w.defaultToPilotDir()
	if !coordinator.IsKeyDir(*w.dir) {
		return fmt.Errorf("%s is not the coordinator's key directory; specify that directory with --dir, or create it with `hutong national init`",
			*w.dir)
	}

	return w.runInDir(func() error { return action(w.coord) })
}

// editDraft is withCoordinator for an action that changes the draft. A fully signed list may
// already be at a node, so the change goes into the next list.
func (w *workspace) editDraft(action func(*coordinator.Coordinator) error) error {
	return w.withCoordinator(func(coord *coordinator.Coordinator) error {
		cli.PrintTargetDir(w.cmd, *w.dir)
		if p, err := coord.PendingProgress(); err == nil && p.Complete {
			if err := coord.MarkPublished(); err != nil {
				return err
			}
		}

		w.warnIfSyncFailed()
		if err := action(coord); err != nil {
			return err
		}

		exchangeList, err := coord.UpdateExchangeFile(cli.Now())
		if err == nil && exchangeList != nil && coord.IsListInProgress(exchangeList.Digest) {
			cli.PrintHangingIndent(cli.PreviewPrinter(w.cmd), 0,
				"%s has national list %d, ready for `hutong national sign`",
				coord.ExchangeFile(), exchangeList.Sequence)
		}

		return err
	})
}

// editDraftWithKeys is like editDraft. It asks for the passphrase only if needsKey reports that the
// action uses a key.
func (w *workspace) editDraftWithKeys(
	needsKey func(*coordinator.Coordinator) bool,
	action func(*coordinator.Coordinator, keyfile.Protector) error,
) error {
	return w.editDraft(func(coord *coordinator.Coordinator) (err error) {
		var protector keyfile.Protector
		if needsKey(coord) {
			if protector, err = cli.ReadProtector(w.cmd); err != nil {
				return err
			}
		}

		return action(coord, protector)
	})
}

func (w *workspace) printWarnings(warnings []phrase.Text) {
	for _, line := range warnings {
		cli.PrintHangingIndent(cli.PreviewPrinter(w.cmd), 0, "! %s", line)
	}
}

var errNoKey = errors.New("this directory contains no signer's key; specify one with --key, or generate one with `hutong national signer`")

// keyFile returns the value of --key, or else the only key in the directory.
func (w *workspace) keyFile() (string, error) {
	if *w.keyFileFlag != "" {
		return *w.keyFileFlag, nil
	}

	switch files := coordinator.KeyFiles(*w.dir); len(files) {
	case 0:
		return "", errNoKey
	case 1:
		return files[0], nil
	default:
		return "", fmt.Errorf("this directory contains several keys; specify one with --key: %s",
			strings.Join(files, " "))
	}
}

// signerKnownLists returns the lists that are stored with the signer's key.
func (w *workspace) signerKnownLists() []*national.Document {
	keyPath, err := w.keyFile()
	if err != nil {
		return nil
	}

	return signer.KnownLists(keyPath)
}

// signerKnownMembers returns the members in the newest list stored with the signer's key, or else
// in the list on the command line or in the signer's directory.
func (w *workspace) signerKnownMembers() []national.Province {
	if knownLists := w.signerKnownLists(); len(knownLists) > 0 {
		return slices.MaxFunc(knownLists, func(a, b *national.Document) int {
			return cmp.Compare(a.Sequence, b.Sequence)
		}).Provinces
	}

	if w.listFromFile != nil {
		return w.listFromFile.Provinces
	}

	if d, err := keydir.ParseFile(coordinator.SignerListFile(*w.dir), national.ReadTrusted); err == nil {
		return d.Provinces
	}

	return nil
}

// chooseNode makes each member's CA trusted for that member's addresses. Unless the user has named
// a node, it takes the first node of the oldest admitted member. All signers thereby choose the
// same one, and a later admission does not change it.
func (w *workspace) chooseNode(members []national.Province) error {
	w.members = members
	var profiles []*profile.Profile
	var oldestMember *national.Province
	for i, m := range members {
		if m.API == nil {
			continue
		}

		profiles = append(profiles, &profile.Profile{Name: string(m.Code), Nodes: m.API.URLs, CA: m.API.CAsAsPEM()})
		isEligible := m.Status == national.Admitted && m.Code != w.excludedProvince
		if isEligible && (oldestMember == nil || m.JoinedAt() < oldestMember.JoinedAt()) {
			oldestMember = &members[i]
		}
	}

	pilotProfile := w.pilotProfile()
	nodeclient.SetAdditionalProfiles(append(profiles, pilotProfile))
	if w.offline {
		return nil
	}

	configuredNodes, err := cli.NodeAddresses(w.cmd)
	if w.nodeAddresses = strings.Join(configuredNodes, ","); w.nodeAddresses == "" && oldestMember != nil {
		w.nodeAddresses = oldestMember.API.URLs[0]
		if w.isReadOnly {
			fallbacks := append(admittedNodes(members), pilotProfile.Nodes...)
			w.nodeAddresses = w.findRespondingNode(w.nodeAddresses, fallbacks)
		}
	} else if w.isReadOnly && len(configuredNodes) > 1 {
		w.nodeAddresses = w.findRespondingNode(configuredNodes[0], configuredNodes)
	}

	return err
}

// probeNode asks the node for its list, unless it has already been asked, and reports whether the
// node is usable.
func (w *workspace) probeNode() bool {
	if w.nodeAddresses != "" && !w.hasProbedNode {
		ctx, _, cancel := progress.WithTimeout(w.cmd.Context(), probeTimeout)
		defer cancel()

		w.hasProbedNode = true
		w.listInForce, w.nodeErr = listSource{ctx, w.firstNode()}.FetchList(0)
		if w.nodeErr != nil { // a node that has no list yet still reports its state
			if state, err := cli.FetchNodeState(ctx, w.firstNode()); err == nil && state.National == nil {
				w.nodeErr = nil
			}
		}
	}

	return w.nodeAddresses != "" && w.nodeErr == nil
}

// newDraftEditRunner adapts a function that changes the draft for use as action.run.
func (w *workspace) newDraftEditRunner(
	change func(coord *coordinator.Coordinator, args []string) error,
) func([]string) error {
	return func(args []string) error {
		return w.editDraft(func(coord *coordinator.Coordinator) error { return change(coord, args) })
	}
}

// newNodeRequestRunner adapts a function that queries the node for use as action.run.
func (w *workspace) newNodeRequestRunner(callNode func(args []string) error) func([]string) error {
	return func(args []string) error {
		return w.runInDir(func() error {
			if err := w.checkHasNode(); err != nil {
				return err
			}

			return callNode(args)
		})
	}
}
