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

// addNodeOrMirrorFlags adds the flags that select a node or a mirror's folder. The command's action
// must call chooseNodeOrMirror first.
func (flags *verifyFlags) addNodeOrMirrorFlags(c *cobra.Command) {
	nodeclient.AddNodeFlag(c.Flags(), &flags.nodeAddresses, cli.NodeFlagUsage)
	c.Flags().StringVar(&flags.registryDir, "registry", "",
		"verify offline using this mirror data directory instead of a node")
	c.Flags().StringVar(&flags.nationalPin, "national", "",
		"with --registry: the digest of the national list from which the mirror must have started")
	c.MarkFlagsMutuallyExclusive("node", "registry")
}

// chooseNodeOrMirror determines which nodes to use, unless --registry specifies a mirror's folder.
func (flags *verifyFlags) chooseNodeOrMirror(c *cobra.Command) error {
	if flags.registryDir != "" {
		return nil
	}

	if c.Flags().Changed("registry") { // an empty variable in a script must not send the credential to a node
		return errors.New("--registry is empty; specify the data directory of a mirror")
	}

	for _, name := range []string{"national", "record", "subject-key"} {
		if c.Flags().Changed(name) {
			return fmt.Errorf("--%s requires --registry; add --registry or omit the flag", name)
		}
	}

	if c.Flags().Changed("roots") { // it overrides a node from the environment or the profile
		return cli.ErrNoNode
	}

	nodes, err := cli.NodeAddresses(c)
	if flags.nodeAddresses = strings.Join(nodes, ","); err == nil && flags.nodeAddresses == "" {
		return fmt.Errorf("%w; to verify offline, pass --registry DIR", cli.ErrNoNode)
	}

	return err
}

// openMirrorFolder opens a mirror's folder and prints the age of its data. Its errors are never
// refusals, because a bad folder must not look like an invalid credential.
func (flags *verifyFlags) openMirrorFolder(c *cobra.Command) (_ *folder.Registry, _ *subjectKeyring, err error) {
	var pin trust.Digest
	if c.Flags().Changed("national") { // an empty variable in a script must not switch the check off
		if pin, err = trust.ParseDigest(flags.nationalPin); err != nil || pin.IsZero() {
			return nil, nil, fmt.Errorf("--national must be the digest of a national list (64 hexadecimal digits), as printed by `hutong national sign`")
		}
	}

	keys, err := flags.loadSubjectKeys(c)
	if err != nil {
		return nil, nil, err
	}

	mirrorData, err := folder.Open(flags.registryDir, folder.Config{Pin: pin, SubjectKeys: keys})
	if err != nil {
		return nil, nil, errors.New(err.Error())
	}

	if oldestSignedAt, newestSignedAt := mirrorData.HeadTimes(); oldestSignedAt != 0 {
		age := func(t trust.Time) time.Duration { return time.Duration(cli.Now()-t) * time.Second }
		cli.Stderr(c).
			Printf("hutong: age of the data: %s for the most recently updated province, %s for the least recently updated\n",
				age(newestSignedAt), age(oldestSignedAt))
	}

	return mirrorData, keys, nil
}

// openMirrorVerifier implements openVerifier for a mirror's folder.
func (flags *verifyFlags) openMirrorVerifier(c *cobra.Command) (verifyFunc, func(), error) {
	mirrorData, subjectKeys, err := flags.openMirrorFolder(c)
	if err != nil {
		return nil, nil, err
	}

	disclosures := flags.newDisclosureLog()
	return func(ctx context.Context, req verdict.Request, page int) (*verificationResult, error) {
		req.Disclose = req.Disclose || page > 0
		v := mirrorData.Judge(req.Credential, verdict.Input{
			Budget:  budget.New(verdict.MaxWork, ctx.Done()),
			Now:     cli.Now(),
			Request: req,
		})
		if v.HasFinding(verdict.SubjectKeyMissing) {
			subjectKeys.explainMissingKey(c)
		}

		disclosures.RecordVerdict(v, "")
		if page == 0 {
			return newVerificationResult(v), disclosures.writeErr()
		}

		return &verificationResult{Rendering: disclosure.Show(v, page, 0)}, disclosures.writeErr()
	}, func() { _ = mirrorData.Close() }, nil // nothing was written
}

// A subjectKeyring holds the subject keys from the command line and from the mirror, indexed by
// their SM3 digests.
type subjectKeyring struct {
	flagKeys   map[trust.Digest]*statuslog.SubjectKey
	mirrorKeys *subjectkeys.Reader
}

// SubjectKey implements registry.SubjectKeys.
func (k *subjectKeyring) SubjectKey(digest trust.Digest) *statuslog.SubjectKey {
	if key := k.flagKeys[digest]; key != nil {
		return key
	}

	return k.mirrorKeys.SubjectKey(digest)
}

// explainMissingKey prints why a key is missing.
func (k *subjectKeyring) explainMissingKey(c *cobra.Command) {
	if err := k.mirrorKeys.Err(); err != nil {
		cli.Stderr(c).Printf("hutong: the mirror's key cannot be used: %s\n", phrase.Message(cli.ErrorMessage(err)))
		return
	}

	cli.Stderr(c).Printf("hutong: the mirror has no subject key for this province; pass it with --subject-key, or ask a node\n")
}

func (flags *verifyFlags) loadSubjectKeys(c *cobra.Command) (*subjectKeyring, error) {
	readProtector := sync.OnceValues(func() (keyfile.Protector, error) { return cli.ReadProtector(c) })
	keys := &subjectKeyring{
		flagKeys:   map[trust.Digest]*statuslog.SubjectKey{},
		mirrorKeys: subjectkeys.NewReader(filepath.Join(flags.registryDir, subjectkeys.DirName), readProtector),
	}
	for _, file := range flags.subjectKeyFiles {
		protector, err := readProtector()
		if err != nil {
			return nil, err
		}

		key, err := keyfile.LoadSubjectKey(file, protector)
		if err != nil {
			return nil, err
		}

		keys.flagKeys[key.Digest()] = key
	}

	return keys, nil
}
