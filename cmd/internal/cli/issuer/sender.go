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

const authorityToken = "the authority's access token for its province's nodes"

// A sender submits an authority's status changes to a node of its province.
type sender struct {
	dir       string               // the key directory, or empty
	authority *authority.Authority // without a key directory, it has only the province, code and name
	operator  bool                 // the cluster signs, and the authority's keys stay closed
	opened    bool                 // authority has the protector of its keys
	notices   i18n.Printer

	node       *client.Client
	token      string
	listed     api.AuthorityProfile // what the node says about the authority
	unanswered error                // why listed is empty, or nil
	national   *national.List       // fetched for the first receipt

	waitReplicated bool  // each batch waits until another province has it
	unreplicated   error // why such a wait has failed, or nil

	rangeDigests map[trust.Subject]trust.Digest // of the files that the command has looked up
}

const keyDirUsage = "the authority's key directory (default: the current directory, if it is one)"

// keyDirFlag adds --dir to a command that also works without a key directory. The result returns
// the directory, or "" if there is none.
func keyDirFlag(c *cobra.Command) func() string {
	dir := c.Flags().String("dir", "", keyDirUsage)
	return func() string {
		if *dir == "" && authority.IsKeyDir(".") {
			return "."
		}

		return *dir
	}
}

// withAuthority adds --dir and the flags of cli.WithNode. It runs action with a sender that has met
// the node and cannot sign yet.
func withAuthority(c *cobra.Command, action func(s *sender, args []string) error) *cobra.Command {
	dir := keyDirFlag(c)
	return cli.WithNode(cli.MarkMutating(c), authorityToken, func(n *client.Client, token string, args []string) error {
		s := &sender{dir: dir(), notices: cli.Stderr(c), node: n, token: token}
		if err := s.meet(c.Context()); err != nil {
			return err
		}

		return action(s, args)
	})
}

// newProgress returns a progress display, and makes the sender's notices appear above its bar.
func (s *sender) newProgress(c *cobra.Command) *cli.Progress {
	progress := cli.NewProgress(c)
	s.notices.Out = progress.Writer(s.notices.Out)
	return progress
}

// dial returns a client and the token, for a command that does not always need a node.
func dial(addresses, tokenFile string) (*client.Client, string, error) {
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

// withSender is withAuthority for a command that has events signed.
func withSender(c *cobra.Command, action func(s *sender, args []string) error) *cobra.Command {
	operatorFlag(c)
	return withAuthority(c, func(s *sender, args []string) error {
		if err := s.chooseSigner(c); err != nil {
			return err
		}

		return action(s, args)
	})
}

func operatorFlag(c *cobra.Command) {
	c.Flags().Bool(
		"operator",
		false,
		"let the cluster sign although the trust list also has a status key of the authority",
	)
}

// meet finds the authority, and says for whom the command acts. It refuses a key directory and a
// token of different authorities, and a key directory of another founding of the province.
//
// With a key directory it does not need an answer: a change must reach the outbox while the node is
// down, and the node checks each request's authority against the token.
func (s *sender) meet(ctx context.Context) (err error) {
	if s.dir != "" && s.authority == nil {
		if s.authority, err = authority.Load(s.dir, keyfile.Protector{}); err != nil {
			return err
		}
	}

	listed, err := whileBusy(ctx, s.notices, func() (api.AuthorityProfile, error) {
		return s.node.Profile(ctx, s.token)
	})

	switch a := s.authority; {
	case err != nil && (a == nil || cli.ExitCode(err) == cli.ExitRefused):
		return err
	case err != nil:
		s.unanswered = err
	case a == nil:
		s.authority = &authority.Authority{
			Request: authority.Request{Province: listed.Province, Authority: listed.Authority, Name: listed.Name},
		}
	case a.Province != listed.Province || a.Authority != listed.Authority:
		return trust.Refuse(
			trust.UnknownAuthority,
			"the key directory %s belongs to authority %s in %s, but the token to %s in %s; nothing was sent. "+
				"Run `hutong use` with the right profile, or name the right key directory with --dir",
			s.dir,
			a.Authority,
			a.Province,
			listed.Authority,
			listed.Province,
		)
	}

	if s.dir != "" {
		if err := s.authority.BindSubjectKeys(listed.SubjectKeyDigests); err != nil {
			return err
		}
	}

	s.listed = listed
	s.notices.Printf("for authority %s\n", strings.TrimSpace(s.authority.Authority+" "+s.authority.Name))
	return nil
}

// chooseSigner lets the cluster sign if the trust list allows that and the authority has no key
// directory or no listed status key. Otherwise it reads the passphrase of the directory's keys.
func (s *sender) chooseSigner(c *cobra.Command) error {
	if s.dir == "" && !s.listed.Operated {
		return fmt.Errorf(
			"the cluster does not sign for authority %s; run the command in its key directory, or name that with --dir",
			s.authority.Authority,
		)
	}

	if s.operator = s.dir == "" || c.Flag("operator").Value.String() == "true"; s.listed.Operated && !s.operator {
		d, err := s.trustList(c.Context())
		if err != nil {
			return err
		}

		s.operator = !slices.ContainsFunc(d.Anchors, func(a list.Anchor) bool {
			return a.Authority == s.authority.Authority && len(a.StatusKeys) > 0
		})
	}

	if s.operator || s.opened {
		return nil
	}

	a, err := loadKeys(c, s.dir)
	if err == nil {
		s.authority = a
		s.opened = true
	}

	return err
}

// loadKeys loads a key directory with the protector of its keys. It asks for no passphrase if dir
// is not one.
func loadKeys(c *cobra.Command, dir string) (*authority.Authority, error) {
	if _, err := authority.Load(dir, keyfile.Protector{}); err != nil {
		return nil, err
	}

	protector, err := cli.ReadProtector(c)
	if err != nil {
		return nil, err
	}

	return authority.Load(dir, protector)
}

// trustList fetches the list in force of the authority's province.
func (s *sender) trustList(ctx context.Context) (*list.Document, error) {
	raw, err := s.node.Raw(ctx, "/v1/trust-lists/"+string(s.authority.Province))
	if err != nil {
		return nil, fmt.Errorf("reading the trust list: %w", err)
	}

	return list.Read(raw)
}

// push signs events as the authority's next batch and sends it.
func (s *sender) push(events []statuslog.Event, send func([]byte) error) (authority.PushResult, error) {
	done, err := s.authority.Push(events, cli.Now(), send)
	s.reportRestored(done)
	return done, err
}

// post returns a send function that posts a signed batch and stores the receipt.
func (s *sender) post(ctx context.Context, receipt *api.Receipt) func([]byte) error {
	return func(signed []byte) (err error) {
		*receipt, err = s.postBatch(ctx, signed)
		return authority.ToSendError(err)
	}
}

func (s *sender) postBatch(ctx context.Context, signed []byte) (api.Receipt, error) {
	r, err := whileBusy(ctx, s.notices, func() (api.Receipt, error) { return s.node.PushBatch(ctx, s.token, signed) })
	if err == nil {
		s.keep(ctx, &r, signed)
	}

	return r, err
}

// postEvents is postUnsigned, and keeps the events for `issuer resend`. Like keep, it only warns if
// that fails.
func (s *sender) postEvents(ctx context.Context, key string, in api.Events) (api.Receipt, error) {
	r, err := s.postUnsigned(ctx, key, in)
	if err == nil && s.dir != "" {
		if err := s.authority.ArchiveEvents(in.Events, r); err != nil {
			s.notices.Printf("batch %d was accepted, but cannot be resent after a restore: %v\n", r.Number, err)
		}
	}

	return r, err
}

// postUnsigned posts events for the cluster to sign.
func (s *sender) postUnsigned(ctx context.Context, key string, in api.Events) (api.Receipt, error) {
	r, err := whileBusy(ctx, s.notices, func() (api.Receipt, error) {
		return s.node.PushEventsOnce(ctx, s.token, key, s.withDigests(in))
	})
	if err == nil {
		s.keep(ctx, &r, nil)
	}

	return r, err
}

// keep checks and stores a receipt. It only warns of a failure, because the batch is in the log and
// must not be sent as a new one.
func (s *sender) keep(ctx context.Context, r *api.Receipt, signed []byte) {
	if s.dir == "" {
		return
	}

	var err error
	if s.national == nil {
		s.national, err = cli.FetchNationalList(ctx, s.node)
	}

	if err == nil {
		err = s.authority.SaveReceipt(r, signed, s.national)
	}

	if err != nil {
		s.notices.Printf("batch %d was accepted, but there is no proof of that: %v\n", r.Number, err)
	}
}

// whileBusy is client.WhileBusy with a notice at the first repetition.
func whileBusy[T any](ctx context.Context, notices i18n.Printer, send func() (T, error)) (T, error) {
	attempts := 0
	return client.WhileBusy(ctx, func() (T, error) {
		attempts++
		if attempts == 2 {
			notices.Printf("the node is busy; retrying\n")
		}

		return send()
	})
}

func (s *sender) reportRestored(done authority.PushResult) {
	for _, number := range done.RestoredNumbers {
		s.notices.Printf("the cluster had lost batch %d after accepting it; it was sent again\n", number)
	}
}

// Subject asks the node, which has the subject key, for the subject of an identifier. The key
// directory never stores identifiers.
func (s *sender) Subject(ctx context.Context, id string) (trust.Subject, error) {
	status, err := s.lookUp(ctx, api.StatusRequest{Identifier: id})
	return status.Subject, err
}

// status looks a credential up in the authority's province.
func (s *sender) status(ctx context.Context, in api.StatusRequest) (api.CredentialStatus, error) {
	in.Province = s.authority.Province
	return whileBusy(
		ctx,
		s.notices,
		func() (api.CredentialStatus, error) { return s.node.LookupStatus(ctx, s.token, in) },
	)
}

// lookUp returns the authority's own status and subject for an identifier.
func (s *sender) lookUp(ctx context.Context, in api.StatusRequest) (api.CredentialStatus, error) {
	status, err := s.status(ctx, in)
	if err == nil && status.Subject.IsZero() {
		err = fmt.Errorf(
			"the node at %s returned no subject: the token is not an authority's, or the node is in another province",
			s.node.BaseURL(),
		)
	}

	return status, err
}
