package issuer

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/authority"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/cmd/internal/nodeclient"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/base/words"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

const authorityToken = "the authority's access token for its province's nodes"

// A sender submits an authority's status changes to a node of its province.
type sender struct {
	authority          *authority.Authority
	operator           bool // the cluster signs, and the authority's keys stay closed
	tokenOnly          bool // there is no key directory, and authority has at most its province and code
	notices            words.Printer
	address, tokenFile string

	node     *client.Client // set by connect
	token    string
	national *national.List // fetched for the first receipt
}

// withSender adds --dir, --operator and the flags of cli.WithNode. The action checks its input first and then calls connect.
func withSender(c *cobra.Command, action func(s *sender, args []string) error) *cobra.Command {
	dir := c.Flags().String("dir", "", "the authority's key directory (default: the cluster signs for the token's authority)")
	operator := c.Flags().Bool("operator", false, "let the cluster sign with its operator key, for an authority that cannot sign")
	address, tokenFile := cli.NodeFlag(c), cli.TokenFlag(c, authorityToken)
	return cli.Does(c, func(args []string) (err error) {
		s := &sender{operator: *operator, notices: cli.Stderr(c), address: *address, tokenFile: *tokenFile}
		defer s.close()
		if *dir == "" {
			if err := s.meet(c.Context()); err != nil {
				return err
			}
			return action(s, args)
		}
		var guard keyfile.Guard
		if !*operator {
			if guard, err = cli.ReadGuard(c); err != nil {
				return err
			}
		}
		if s.authority, err = authority.Load(*dir, guard); err != nil {
			return err
		}
		return action(s, args)
	})
}

// meet connects and learns the token's authority, for which the cluster must sign.
func (s *sender) meet(ctx context.Context) error {
	if err := s.connect(); err != nil {
		return err
	}
	profile, err := s.node.Profile(ctx, s.token)
	if err != nil {
		return err
	}
	if !profile.Operated {
		return fmt.Errorf("the cluster does not sign for authority %s; give its key directory with --dir", profile.Authority)
	}
	s.authority = &authority.Authority{Request: authority.Request{Province: profile.Province, Authority: profile.Authority}}
	s.operator, s.tokenOnly = true, true
	return nil
}

func (s *sender) close() {
	if s.node != nil {
		s.node.Close()
	}
}

func (s *sender) connect() (err error) {
	if s.node != nil {
		return nil
	}
	if s.token, err = cli.ReadToken(s.tokenFile); err != nil {
		return err
	}
	s.node, err = nodeclient.Open(s.address)
	return err
}

// push signs events as the authority's next batch and sends it.
func (s *sender) push(events []statuslog.Event, send func([]byte) error) (authority.Pushed, error) {
	done, err := s.authority.Push(events, cli.Now(), send)
	s.reportRestored(done)
	return done, err
}

// post returns a send function that posts a signed batch and stores the receipt.
func (s *sender) post(ctx context.Context, receipt *api.Receipt) func([]byte) error {
	return func(signed []byte) (err error) {
		*receipt, err = s.postBatch(ctx, signed)
		return authority.Outcome(err)
	}
}

func (s *sender) postBatch(ctx context.Context, signed []byte) (api.Receipt, error) {
	r, err := whileBusy(ctx, s.notices, func() (api.Receipt, error) { return s.node.PushBatch(ctx, s.token, signed) })
	if err == nil {
		s.keep(ctx, &r, signed)
	}
	return r, err
}

// postEvents is postUnsigned, and keeps the events for `issuer resend`. Like keep, it only warns if that fails.
func (s *sender) postEvents(ctx context.Context, key string, in api.Events) (api.Receipt, error) {
	r, err := s.postUnsigned(ctx, key, in)
	if err == nil && !s.tokenOnly {
		if err := s.authority.KeepEvents(in.Events, r); err != nil {
			s.notices.Printf("batch %d was accepted, but cannot be resent after a restore: %v\n", r.Number, err)
		}
	}
	return r, err
}

// postUnsigned posts events for the cluster to sign.
func (s *sender) postUnsigned(ctx context.Context, key string, in api.Events) (api.Receipt, error) {
	r, err := whileBusy(ctx, s.notices, func() (api.Receipt, error) { return s.node.PushEventsOnce(ctx, s.token, key, in) })
	if err == nil {
		s.keep(ctx, &r, nil)
	}
	return r, err
}

// keep checks and stores a receipt. It only warns of a failure, because the batch is in the log and must not be sent as a new one.
func (s *sender) keep(ctx context.Context, r *api.Receipt, signed []byte) {
	if s.tokenOnly {
		return
	}
	var err error
	if s.national == nil {
		s.national, err = cli.NationalListOf(ctx, s.node, "")
	}
	if err == nil {
		err = s.authority.KeepReceipt(r, signed, s.national)
	}
	if err != nil {
		s.notices.Printf("batch %d was accepted, but there is no proof of that: %v\n", r.Number, err)
	}
}

// whileBusy is client.WhileBusy with a notice at the first repetition.
func whileBusy[T any](ctx context.Context, notices words.Printer, send func() (T, error)) (T, error) {
	attempts := 0
	return client.WhileBusy(ctx, func() (T, error) {
		if attempts++; attempts == 2 {
			notices.Printf("the node is busy; retrying\n")
		}
		return send()
	})
}

func (s *sender) reportRestored(done authority.Pushed) {
	for _, number := range done.Restored {
		s.notices.Printf("the cluster had lost batch %d after accepting it; it was sent again\n", number)
	}
}

// Subject asks the node, which has the subject key, for the subject of an identifier. The key directory never stores identifiers.
func (s *sender) Subject(ctx context.Context, id string) (trust.Subject, error) {
	status, err := s.lookUp(ctx, api.StatusRequest{Identifier: id})
	return status.Subject, err
}

// lookUp returns the authority's own status and subject for an identifier or a file.
func (s *sender) lookUp(ctx context.Context, in api.StatusRequest) (api.CredentialStatus, error) {
	in.Province = s.authority.Province
	status, err := s.node.LookupStatus(ctx, s.token, in)
	if err == nil && status.Subject.IsZero() {
		err = fmt.Errorf("the node at %s returned no subject: the token is not an authority's, or the node is in another province", s.node.Base())
	}
	return status, err
}

// credentialFlags select one credential.
type credentialFlags struct {
	handle, identifier, code string
	text                     string // the content of code; set by read

	number string     // the local number; resolve takes the one that code shows, unless it is set
	start  trust.Time // of the licence that code shows; set by resolve
}

// addCredentialFlags requires exactly one of its flags and of others, which must exist.
func addCredentialFlags(c *cobra.Command, others ...string) *credentialFlags {
	f := new(credentialFlags)
	c.Flags().StringVar(&f.handle, "handle", "", "the credential's status handle, 32 hexadecimal digits")
	c.Flags().StringVar(&f.identifier, "identifier", "", "the credential's identifier; it is sent only to the node")
	c.Flags().StringVar(&f.code, "code", "", "the credential itself, as text or as a file")
	cli.ExactlyOne(c, append([]string{"handle", "identifier", "code"}, others...)...)
	return f
}

// read reads --code, if it is given, once.
func (f *credentialFlags) read(c *cobra.Command) (err error) {
	if f.text == "" && c.Flags().Changed("code") {
		f.text, err = cli.CredentialText(c, f.code)
	}
	return err
}

// resolve sets the handle or the identifier from --code and returns that credential's province, if it names one. If owner is not nil,
// resolve rejects the credential of another authority.
func (f *credentialFlags) resolve(c *cobra.Command, owner *authority.Authority) (trust.Province, error) {
	if f.handle != "" || f.identifier != "" {
		return "", nil
	}
	if err := f.read(c); err != nil {
		return "", err
	}
	read, err := readOwn(owner, f.text)
	switch {
	case err != nil:
		return "", err
	case read.Identifier != "": // it reaches every form, even if the handle does not belong to it
		f.identifier, f.start = identifier.Verbatim+read.Identifier, read.NotBefore
		f.number = cmp.Or(f.number, statement.LocalNumber(read.Identifier, read.Authority, read.Face))
	case len(read.Handle) == statuslog.HandleSize:
		f.handle = hex.EncodeToString(read.Handle)
	default:
		return "", errors.New("the credential has neither a status handle nor an identifier")
	}
	return read.Province, nil
}

// readOwn parses a credential. If owner is not nil, it rejects the credential of another authority.
func readOwn(owner *authority.Authority, text string) (*credential.Credential, error) {
	read, err := formats.Read(text, nil)
	if err == nil && owner != nil && (read.Province != "" && read.Province != owner.Province || read.Authority != owner.Authority) {
		return nil, trust.Refuse(trust.UnknownAuthority, "the credential belongs to authority %s in %s, but the key directory to %s in %s; only the issuer may change a status",
			read.Authority, read.Province, owner.Authority, owner.Province)
	}
	return read, err
}
