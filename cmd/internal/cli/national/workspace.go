package national

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/admin/signer"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/cmd/internal/nodeclient"
	"github.com/hutong-project/hutong/cmd/internal/profile"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/national"
)

var coordinatorDir = cli.KeyDir[*coordinator.Coordinator]{
	FlagUsage: "the coordinator's or a signer's key directory",
	Load:      coordinator.Load,
}

// probeTimeout bounds the first request to a node, so that one that is unreachable delays offline
// work only briefly.
const probeTimeout = 5 * time.Second

// A workspace is the directory and the node with which a command works.
type workspace struct {
	c       *cobra.Command
	dir     *string
	offline bool
	node    string // addresses with commas; empty if none is known

	// A command may set these before open.
	avoid trust.Province     // its nodes are not chosen
	key   *string            // the value of --key
	given *national.Document // the list on the command line

	f       *coordinator.Coordinator // nil outside a coordinator's directory
	members []national.Province      // of the newest known list
	probed  bool
	inForce *national.Document // by the node's word; nil if it has none or was not reached
	failure error              // why the node was not reached, or its lists were not accepted
}

// workspaceFlags adds --dir, --node and --offline.
func workspaceFlags(c *cobra.Command) *workspace {
	w := &workspace{c: c, dir: cli.DirFlag(c, coordinatorDir.FlagUsage), key: new(string)}
	nodeclient.Flag(
		c.Flags(),
		&w.node,
		"address of a node; may be repeated (default: $HUTONG_NODE, the profile, or the first node of the oldest member)",
	)
	c.Flags().BoolVar(&w.offline, "offline", false, "call no node")
	c.MarkFlagsMutuallyExclusive("node", "offline")
	return w
}

// typed reports whether the command line has a flag.
func (w *workspace) typed(flag string) bool { return w.c.Flags().Changed(flag) }

// first returns the first of the node's addresses. Drafts stay at one node, so a signer must not
// fail over to another.
func (w *workspace) first() string {
	address, _, _ := strings.Cut(w.node, ",")
	return address
}

func (w *workspace) source() source { return source{w.c.Context(), w.first()} }

var errNoNode = errors.New(
	"no node is known; copy the newest national.json into this directory, or name a node with --node",
)

// needNode fails if no node is known.
func (w *workspace) needNode() error {
	if w.node == "" {
		return errNoNode
	}

	return nil
}

// open chooses the node and calls action. In a coordinator's directory it holds the lock, first
// takes back what was signed elsewhere, and afterwards brings national.json up to date.
func (w *workspace) open(action func() error) error {
	if !coordinator.IsKeyDir(*w.dir) {
		if err := w.chooseNode(w.signersMembers()); err != nil {
			return err
		}

		err := action()
		if errors.As(err, new(x509.UnknownAuthorityError)) && w.members == nil && coordinator.SignerListFile(*w.dir) != "" {
			return fmt.Errorf(
				"the certificate of %s is not from a trusted CA; copy the coordinator's national.json into this directory, because it names the nodes and their CAs",
				w.first(),
			)
		}

		return err
	}

	return coordinatorDir.RunLocked(*w.dir, func(f *coordinator.Coordinator) error {
		w.f = f
		notes, err := f.ImportExchangeFile()
		w.warn(notes)
		if err != nil {
			return err
		}

		if err := w.catchUp(); err != nil {
			return err
		}

		err = action()
		_, offerErr := f.UpdateExchangeFile(cli.Now())
		if err != nil {
			return err
		}

		return offerErr
	})
}

// inDirectory is open for an action that needs the coordinator's directory.
func (w *workspace) inDirectory(action func(*coordinator.Coordinator) error) error {
	if !coordinator.IsKeyDir(*w.dir) {
		return fmt.Errorf(
			"%s is not the coordinator's key directory; name that with --dir, or create it with `hutong national init`",
			*w.dir,
		)
	}

	return w.open(func() error { return action(w.f) })
}

// edit is inDirectory for an action that changes the draft. A fully signed list may be at a node,
// so the change goes into the next one.
func (w *workspace) edit(action func(*coordinator.Coordinator) error) error {
	return w.inDirectory(func(f *coordinator.Coordinator) error {
		cli.PrintDir(w.c, *w.dir)
		if p, err := f.PendingProgress(); err == nil && p.Complete {
			if err := f.MarkPublished(); err != nil {
				return err
			}
		}

		w.warnIfBehind()
		if err := action(f); err != nil {
			return err
		}

		d, err := f.UpdateExchangeFile(cli.Now())
		if err == nil && d != nil && f.IsExpected(d.Digest) {
			cli.PrintHangingIndent(cli.PreviewWriter(w.c), 0, "%s has national list %d, ready for `hutong national sign`",
				f.ExchangeFile(), d.Sequence)
		}

		return err
	})
}

// editWithKeys is like edit. It asks for the passphrase only if needed reports that the action uses
// a key.
func (w *workspace) editWithKeys(
	needed func(*coordinator.Coordinator) bool,
	action func(*coordinator.Coordinator, keyfile.Protector) error,
) error {
	return w.edit(func(f *coordinator.Coordinator) (err error) {
		var protector keyfile.Protector
		if needed(f) {
			if protector, err = cli.ReadProtector(w.c); err != nil {
				return err
			}
		}

		return action(f, protector)
	})
}

func (w *workspace) warn(notes []phrase.Text) {
	for _, line := range notes {
		cli.PrintHangingIndent(cli.PreviewWriter(w.c), 0, "! %s", line)
	}
}

var errNoKey = errors.New(
	"this directory has no signer's key; name one with --key, or make one with `hutong national signer`",
)

// keyFile returns the value of --key, or else the only key in the directory.
func (w *workspace) keyFile() (string, error) {
	if *w.key != "" {
		return *w.key, nil
	}

	switch files := coordinator.KeyFiles(*w.dir); len(files) {
	case 0:
		return "", errNoKey
	case 1:
		return files[0], nil
	default:
		return "", fmt.Errorf("this directory has several keys; name one with --key: %s", strings.Join(files, " "))
	}
}

// remembered returns the lists in the memory of the signer's key.
func (w *workspace) remembered() []*national.Document {
	key, err := w.keyFile()
	if err != nil {
		return nil
	}

	return signer.KnownLists(key)
}

// signersMembers returns the members in the newest list that the signer's key remembers, or else in
// a list at hand.
func (w *workspace) signersMembers() []national.Province {
	if known := w.remembered(); len(known) > 0 {
		return slices.MaxFunc(known, func(a, b *national.Document) int {
			return cmp.Compare(a.Sequence, b.Sequence)
		}).Provinces
	}

	if w.given != nil {
		return w.given.Provinces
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
	var oldest *national.Province
	for i, m := range members {
		if m.API == nil {
			continue
		}

		profiles = append(profiles, &profile.Profile{Name: string(m.Code), Nodes: m.API.URLs, CA: m.API.PEM()})
		if m.Status == national.Admitted && m.Code != w.avoid && (oldest == nil || m.JoinedAt() < oldest.JoinedAt()) {
			oldest = &members[i]
		}
	}

	nodeclient.Know(profiles)
	if w.offline {
		return nil
	}

	named, err := cli.Nodes(w.c)
	if w.node = strings.Join(named, ","); w.node == "" && oldest != nil {
		w.node = oldest.API.URLs[0]
	}

	return err
}

// probe asks the node for its list, unless it has, and reports whether the node is usable.
func (w *workspace) probe() bool {
	if w.node != "" && !w.probed {
		ctx, cancel := context.WithTimeout(w.c.Context(), probeTimeout)
		defer cancel()

		w.probed = true
		w.inForce, w.failure = source{ctx, w.first()}.List(0)
		if w.failure != nil { // a node that has no list yet still reports its state
			if state, err := cli.FetchNodeState(ctx, w.first()); err == nil && state.National == nil {
				w.failure = nil
			}
		}
	}

	return w.node != "" && w.failure == nil
}

// editing adapts a change of the draft to action.run.
func (w *workspace) editing(change func(f *coordinator.Coordinator, args []string) error) func([]string) error {
	return func(args []string) error {
		return w.edit(func(f *coordinator.Coordinator) error { return change(f, args) })
	}
}

// asking adapts a query of the node to action.run.
func (w *workspace) asking(query func(args []string) error) func([]string) error {
	return func(args []string) error {
		return w.open(func() error {
			if err := w.needNode(); err != nil {
				return err
			}

			return query(args)
		})
	}
}
