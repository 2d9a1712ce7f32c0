package verify

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/cmd/internal/nodeclient"
	"github.com/hutong-project/hutong/node/mirror/folder"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/verify/subjectkeys"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
	"github.com/hutong-project/hutong/trust/verdict/disclosure"
)

// addSource adds the flags that select a node or a mirror's folder. The action calls chooseSource
// first.
func (flags *verifyFlags) addSource(c *cobra.Command) {
	nodeclient.Flag(c.Flags(), &flags.node, cli.NodeUsage)
	c.Flags().StringVar(
		&flags.registry,
		"registry",
		"",
		"verify offline with the data directory of a mirror, instead of a node",
	)
	c.Flags().StringVar(
		&flags.national,
		"national",
		"",
		"with --registry: the digest of the national list from which the mirror must have started",
	)
	c.MarkFlagsMutuallyExclusive("node", "registry")
}

// chooseSource sets the node, unless there is a folder.
func (flags *verifyFlags) chooseSource(c *cobra.Command) error {
	if flags.registry != "" {
		return nil
	}

	if c.Flags().Changed("registry") { // an empty variable in a script must not send the credential to a node
		return errors.New("--registry is empty; name the data directory of a mirror")
	}

	for _, name := range []string{"national", "record", "subject-key"} {
		if c.Flags().Changed(name) {
			return fmt.Errorf("--%s works only with --registry; add that, or leave it out", name)
		}
	}

	if c.Flags().Changed("roots") { // it overrides a node from the environment or the profile
		return cli.ErrNoNode
	}

	nodes, err := cli.Nodes(c)
	if flags.node = strings.Join(nodes, ","); err == nil && flags.node == "" {
		return fmt.Errorf("%w; offline, pass --registry DIR", cli.ErrNoNode)
	}

	return err
}

// openFolder opens a mirror's folder and says how old its data is. Its errors are never refusals,
// because a bad folder must not look like an invalid credential.
func (flags *verifyFlags) openFolder(c *cobra.Command) (_ *folder.Registry, _ *keyring, err error) {
	var pin trust.Digest
	if c.Flags().Changed("national") { // an empty variable in a script must not switch the check off
		if pin, err = trust.ParseDigest(flags.national); err != nil || pin.IsZero() {
			return nil, nil, fmt.Errorf(
				"--national: want the digest of a national list, 64 hexadecimal digits; `hutong national sign` prints it",
			)
		}
	}

	keys, err := flags.loadSubjectKeys(c)
	if err != nil {
		return nil, nil, err
	}

	held, err := folder.Open(flags.registry, folder.Config{Pin: pin, SubjectKeys: keys})
	if err != nil {
		return nil, nil, errors.New(err.Error())
	}

	if oldest, newest := held.HeadTimes(); oldest != 0 {
		age := func(t trust.Time) string { return (time.Duration(cli.Now()-t) * time.Second).String() }
		cli.Stderr(c).Printf("hutong: age of the data: %s for the newest province, %s for the oldest\n",
			age(newest), age(oldest))
	}

	return held, keys, nil
}

// offlineJudge is judge for a mirror's folder.
func (flags *verifyFlags) offlineJudge(c *cobra.Command) (verdictSource, func(), error) {
	held, keys, err := flags.openFolder(c)
	if err != nil {
		return nil, nil, err
	}

	records := flags.recordFile()
	return func(ctx context.Context, in verdict.Request, page int) (*outcome, error) {
		in.Disclose = in.Disclose || page > 0
		v := held.Judge(in.Credential, verdict.Input{
			Budget:  budget.New(verdict.MaxWork, ctx.Done()),
			Now:     cli.Now(),
			Request: in,
		})
		if v.HasFinding(verdict.SubjectKeyMissing) {
			keys.explain(c)
		}

		records.RecordVerdict(v, "")
		if page == 0 {
			return outcomeOf(v), records.err()
		}

		return &outcome{Showing: disclosure.Show(v, page, 0)}, records.err()
	}, func() { _ = held.Close() }, nil // nothing was written
}

// A keyring has the subject keys of the command line and of the mirror, by their SM3.
type keyring struct {
	given  map[trust.Digest]*statuslog.SubjectKey
	stored *subjectkeys.Reader
}

// SubjectKey implements registry.SubjectKeys.
func (k *keyring) SubjectKey(digest trust.Digest) *statuslog.SubjectKey {
	if key := k.given[digest]; key != nil {
		return key
	}

	return k.stored.SubjectKey(digest)
}

// explain says why a key is missing.
func (k *keyring) explain(c *cobra.Command) {
	if err := k.stored.Err(); err != nil {
		cli.Stderr(c).Printf("hutong: the mirror's key cannot be used: %s\n", phrase.Message(cli.ErrorMessage(err)))
		return
	}

	cli.Stderr(c).Printf(
		"hutong: the mirror has no subject key of this province; pass it with --subject-key, or ask a node\n",
	)
}

func (flags *verifyFlags) loadSubjectKeys(c *cobra.Command) (*keyring, error) {
	protector := sync.OnceValues(func() (keyfile.Protector, error) { return cli.ReadProtector(c) })
	keys := &keyring{
		given:  map[trust.Digest]*statuslog.SubjectKey{},
		stored: subjectkeys.NewReader(filepath.Join(flags.registry, subjectkeys.DirName), protector),
	}
	for _, file := range flags.subjectKeys {
		g, err := protector()
		if err != nil {
			return nil, err
		}

		key, err := keyfile.LoadSubjectKey(file, g)
		if err != nil {
			return nil, err
		}

		keys.given[key.Digest()] = key
	}

	return keys, nil
}
