package issuer

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/authority"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/cmd/internal/nodeclient"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

const authorityTokenUsage = "the authority's access token for its province's nodes"

// A sender submits an authority's status changes to a node of its province.
type sender struct {
	keyDir       string               // empty if there is no key directory
	authority    *authority.Authority // without a key directory, it has only the province, code and name
	clusterSigns bool                 // if set, the authority's keys are not opened
	keysUnlocked bool                 // authority was loaded with the protector of its keys
	notices      i18n.Printer

	nodeClient          *client.Client
	token               string
	authorityProfile    api.AuthorityProfile // what the node says about the authority
	authorityProfileErr error                // why authorityProfile is empty, or nil
	nationalList        *national.List       // fetched for the first receipt
	hasOneSubjectKey    bool                 // from a linearizable read, whereas authorityProfile may lag

	waitForReplication bool  // each batch waits until another province has it
	replicationErr     error // why such a wait has failed, or nil

	rangeDigestsBySubject map[trust.Subject]trust.Digest // of the files that the command has looked up
}

const keyDirUsage = "the authority's key directory (default: the current directory, if it is one)"

// keyDirFlag adds --dir to a command that also works without a key directory. The returned function
// returns the directory, or "" if there is none.
func keyDirFlag(c *cobra.Command) func() string {
	dir := c.Flags().String("dir", "", keyDirUsage)
	return func() string {
		if *dir == "" && authority.IsKeyDir(".") {
			return "."
		}

		return *dir
	}
}

// withAuthority adds --dir and the flags of cli.WithNode. It runs action with a sender that has
// identified the authority but cannot sign yet.
func withAuthority(c *cobra.Command, action func(s *sender, args []string) error) *cobra.Command {
	dir := keyDirFlag(c)
	return cli.WithNode(
		cli.MarkMutating(c),
		authorityTokenUsage,
		func(n *client.Client, token string, args []string) error {
			s := &sender{keyDir: dir(), notices: cli.Stderr(c), nodeClient: n, token: token}
			if err := s.identifyAuthority(c.Context()); err != nil {
				return err
			}

			return action(s, args)
		},
	)
}

// newProgress returns a progress display, and makes the sender's notices appear above its bar.
func (s *sender) newProgress(c *cobra.Command) *cli.Progress {
	progress := cli.NewProgress(c)
	s.notices.Out = progress.Writer(s.notices.Out)
	return progress
}

// openNodeClient returns a client and the token, for a command that does not always need a node.
func openNodeClient(addresses, tokenFile string) (*client.Client, string, error) {
	if addresses == "" {
		return nil, "", cli.ErrNoNode
	}

	token, err := cli.ReadToken(tokenFile)
	if err != nil {
		return nil, "", err
	}

	n, err := nodeclient.Open(addresses)
	return n, token, err
}

// withSender is withAuthority for a command whose events must be signed.
func withSender(c *cobra.Command, action func(s *sender, args []string) error) *cobra.Command {
	addOperatorFlag(c)
	return withAuthority(c, func(s *sender, args []string) error {
		if err := s.chooseSigner(c); err != nil {
			return err
		}

		return action(s, args)
	})
}

func addOperatorFlag(c *cobra.Command) {
	c.Flags().Bool("operator", false,
		"let the cluster sign even if the authority has its own status key in the trust list")
}

// identifyAuthority determines and prints the authority for which the command acts. It refuses a
// key directory and a token that belong to different authorities, and a key directory from a
// different founding of the province.
//
// With a key directory, the node need not respond: a change must reach the outbox even while the
// node is down, and the node checks each request's authority against the token anyway.
func (s *sender) identifyAuthority(ctx context.Context) (err error) {
	if s.keyDir != "" && s.authority == nil {
		if s.authority, err = authority.Load(s.keyDir, keyfile.Protector{}); err != nil {
			return err
		}
	}

	authorityProfile, err := retryWhileBusy(ctx, s.notices, func() (api.AuthorityProfile, error) {
		return s.nodeClient.AuthorityProfile(ctx, s.token)
	})

	switch dirAuthority := s.authority; {
	case err != nil && (dirAuthority == nil || cli.ExitCode(err) == cli.ExitRefused):
		return err
	case err != nil:
		s.authorityProfileErr = err
	case dirAuthority == nil:
		s.authority = &authority.Authority{
			Request: authority.Request{
				Province:  authorityProfile.Province,
				Authority: authorityProfile.Authority,
				Name:      authorityProfile.Name,
			},
		}
	case dirAuthority.Province != authorityProfile.Province || dirAuthority.Authority != authorityProfile.Authority:
		return trust.Refuse(
			trust.UnknownAuthority,
			"the key directory %s belongs to authority %s in %s, but the token belongs to %s in %s; nothing was sent. "+
				"Run `hutong use` with the right profile, or specify the right key directory with --dir",
			s.keyDir,
			dirAuthority.Authority,
			dirAuthority.Province,
			authorityProfile.Authority,
			authorityProfile.Province,
		)
	}

	if s.keyDir != "" {
		if err := s.authority.BindSubjectKeys(authorityProfile.SubjectKeyDigests); err != nil {
			return err
		}
	}

	s.authorityProfile = authorityProfile
	s.notices.Printf("for authority %s\n", strings.TrimSpace(s.authority.Authority+" "+s.authority.Name))
	return nil
}

// chooseSigner lets the cluster sign if the trust list allows that and the authority has no key
// directory or no listed status key. Otherwise it reads the passphrase of the directory's keys.
func (s *sender) chooseSigner(c *cobra.Command) error {
	if s.keyDir == "" && !s.authorityProfile.Operated {
		return fmt.Errorf("the cluster does not sign for authority %s; run the command in its key directory, or specify that directory with --dir",
			s.authority.Authority)
	}

	hasStatusKey := slices.ContainsFunc(
		s.authorityProfile.Anchors,
		func(a list.Anchor) bool { return len(a.StatusKeys) > 0 },
	)
	onlyClusterCanSign := s.authorityProfile.Operated && !hasStatusKey
	s.clusterSigns = s.keyDir == "" || c.Flag("operator").Value.String() == "true" || onlyClusterCanSign
	if s.clusterSigns || s.keysUnlocked {
		return nil
	}

	a, err := loadAuthorityWithKeys(c, s.keyDir)
	if err == nil {
		s.authority = a
		s.keysUnlocked = true
	}

	return err
}

// loadAuthorityWithKeys loads a key directory with the protector of its keys. It does not ask for a
// passphrase if dir is not a key directory.
func loadAuthorityWithKeys(c *cobra.Command, dir string) (*authority.Authority, error) {
	if _, err := authority.Load(dir, keyfile.Protector{}); err != nil {
		return nil, err
	}

	protector, err := cli.ReadProtector(c)
	if err != nil {
		return nil, err
	}

	return authority.Load(dir, protector)
}

// anchors returns the authority's anchors in the trust list. It asks the node again if the node did
// not respond when the command started.
func (s *sender) anchors(ctx context.Context) ([]list.Anchor, error) {
	if s.authorityProfileErr == nil {
		return s.authorityProfile.Anchors, nil
	}

	profile, err := s.nodeClient.AuthorityProfile(ctx, s.token)
	if err != nil {
		return nil, fmt.Errorf("reading the authority's anchors: %w", err)
	}

	return profile.Anchors, nil
}

// hasConnector reports whether a connector reports for the authority. It is false if the node could
// not be asked.
func (s *sender) hasConnector() bool { return len(s.authorityProfile.Sources) > 0 }

// signAndPush signs events as the authority's next batch and sends it.
func (s *sender) signAndPush(events []statuslog.Event, send func([]byte) error) (authority.PushResult, error) {
	result, err := s.authority.Push(events, cli.Now(), send)
	s.reportRestoredBatches(result)
	return result, err
}

// newBatchPoster returns a send function that posts a signed batch and stores the receipt.
func (s *sender) newBatchPoster(ctx context.Context, receipt *api.Receipt) func([]byte) error {
	return func(signedBatch []byte) (err error) {
		*receipt, err = s.postBatch(ctx, signedBatch)
		return authority.ToSendError(err)
	}
}

func (s *sender) postBatch(ctx context.Context, signedBatch []byte) (api.Receipt, error) {
	receipt, err := retryWhileBusy(
		ctx,
		s.notices,
		func() (api.Receipt, error) { return s.nodeClient.PushBatch(ctx, s.token, signedBatch) },
	)
	if err == nil {
		s.storeReceipt(ctx, &receipt, signedBatch)
	}

	return receipt, err
}

// postAndArchiveEvents calls postUnsignedEvents, and stores the events for `issuer resend`. Like
// storeReceipt, it only warns if storing fails.
func (s *sender) postAndArchiveEvents(
	ctx context.Context,
	idempotencyKey string,
	request api.Events,
) (api.Receipt, error) {
	receipt, err := s.postUnsignedEvents(ctx, idempotencyKey, request)
	if err == nil && s.keyDir != "" {
		if err := s.authority.ArchiveEvents(request.Events, receipt); err != nil {
			s.notices.Printf("batch %d was accepted, but cannot be resent after a restore: %v\n", receipt.Number, err)
		}
	}

	return receipt, err
}

// postUnsignedEvents posts events for the cluster to sign.
func (s *sender) postUnsignedEvents(
	ctx context.Context,
	idempotencyKey string,
	request api.Events,
) (api.Receipt, error) {
	receipt, err := retryWhileBusy(ctx, s.notices, func() (api.Receipt, error) {
		return s.nodeClient.PushEventsOnce(ctx, s.token, idempotencyKey, s.withFileDigests(request))
	})
	if err == nil {
		s.storeReceipt(ctx, &receipt, nil)
	}

	return receipt, err
}

// storeReceipt checks and stores a receipt. A failure causes only a warning, because the batch is
// already in the log and must not be sent again as a new batch.
func (s *sender) storeReceipt(ctx context.Context, receipt *api.Receipt, signedBatch []byte) {
	if s.keyDir == "" {
		return
	}

	var err error
	if s.nationalList == nil {
		s.nationalList, err = cli.FetchNationalList(ctx, s.nodeClient)
	}

	if err == nil {
		err = s.authority.SaveReceipt(receipt, signedBatch, s.nationalList)
	}

	if err != nil {
		s.notices.Printf("batch %d was accepted, but there is no proof of its acceptance: %v\n", receipt.Number, err)
	}
}

// retryWhileBusy is client.RetryWhileBusy with a notice on the first retry.
func retryWhileBusy[T any](ctx context.Context, notices i18n.Printer, send func() (T, error)) (T, error) {
	attempts := 0
	return client.RetryWhileBusy(ctx, func() (T, error) {
		attempts++
		if attempts == 2 {
			notices.Printf("the node is busy; retrying\n")
		}

		return send()
	})
}

func (s *sender) reportRestoredBatches(result authority.PushResult) {
	for _, number := range result.RestoredBatchNumbers {
		s.notices.Printf("the cluster had lost batch %d after accepting it; it was sent again\n", number)
	}
}

// LookupSubject asks the node, which has the subject key, for the subject of an identifier. The key
// directory never stores identifiers.
func (s *sender) LookupSubject(ctx context.Context, id string) (trust.Subject, error) {
	status, err := s.lookupStatusWithSubject(ctx, api.StatusRequest{Identifier: id})
	return status.Subject, err
}

// lookupStatus looks a credential up in the authority's province.
func (s *sender) lookupStatus(ctx context.Context, request api.StatusRequest) (api.CredentialStatus, error) {
	request.Province = s.authority.Province
	return retryWhileBusy(
		ctx,
		s.notices,
		func() (api.CredentialStatus, error) { return s.nodeClient.LookupStatus(ctx, s.token, request) },
	)
}

// lookupStatusWithSubject returns the authority's own status and subject for an identifier.
func (s *sender) lookupStatusWithSubject(ctx context.Context, request api.StatusRequest) (api.CredentialStatus, error) {
	status, err := s.lookupStatus(ctx, request)
	if err != nil {
		return status, err
	}

	if status.Subject.IsZero() {
		return status, fmt.Errorf("the node at %s returned no subject: the token is not an authority's, or the node is in another province",
			s.nodeClient.BaseURL())
	}

	return status, nil
}
