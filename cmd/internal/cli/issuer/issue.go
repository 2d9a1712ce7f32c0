package issuer

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/authority"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/consensus/storage/osfile"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/fields"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/credential/qrcode"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

type issueOutput struct {
	Code         string     `json:"code"`
	Handle       string     `json:"handle"`
	Presentation bool       `json:"presentation"`
	Issued       trust.Time `json:"issued"`
	Expires      trust.Time `json:"expires,omitzero"` // none: 长期

	Issuance trust.Subject `json:"issuance"` // the subject of an event of kind issuance
}

func issuerIssue() *cobra.Command {
	var handle, id, image string
	var register bool
	var days int
	var presentation time.Duration
	var face []string
	var claims authority.Claims
	c := cli.Command("issue TYPE", cobra.ExactArgs(1), "Sign a credential and print it as the text of a QR code")
	c.Long = `TYPE is the name of a credential type, such as 机动车驾驶证, or its code. A node is asked only for a name, an identifier or --register.`
	dir := cli.DirFlag(c, "the authority's key directory")
	address := cli.OptionalNodeFlag(c)
	tokenFile := cli.TokenFlag(c, authorityToken)
	c.Flags().StringVar(
		&id,
		"identifier",
		"",
		"the licence's 证照标识, if it has one, so that all its forms share one status (default: the claim 证照标识)",
	)
	c.Flags().BoolVar(
		&register,
		"register",
		false,
		"log the content, so that the credential stays valid after a theft of the key",
	)
	operatorFlag(c)
	c.Flags().StringVar(&image, "png", "", "also write the image to this new file")
	c.Flags().IntVar(&days, "days", 365, "days of validity; 0 means no expiry")
	c.Flags().DurationVar(
		&presentation,
		"presentation",
		0,
		"issue a presentation code with this lifetime, such as 5m, instead of a credential",
	)
	c.Flags().StringVar(
		&handle,
		"handle",
		"",
		"32 hexadecimal digits: the status handle of the credential that is presented (default: a new one)",
	)
	c.Flags().StringArrayVar(&face, "claim", nil, "NAME=VALUE that the code shows; may be repeated")
	c.MarkFlagsMutuallyExclusive("handle", "identifier")
	return cli.SetAction(c, func(args []string) (err error) {
		if claims.Fields, err = faceClaims(face); err != nil {
			return err
		}

		if handle != "" {
			if claims.Handle, err = parseHandle(handle); err != nil {
				return err
			}
		}

		claims.IssuedAt = cli.Now()
		if err := lifetime(&claims, days, presentation); err != nil {
			return err
		}

		f, err := loadKeys(c, *dir)
		if err != nil {
			return err
		}

		if claims.Type, err = typeCode(c.Context(), *address, args[0]); err != nil {
			return err
		}

		stated, _ := credential.FieldValue(claims.Fields, fields.Identifier)
		if id = cmp.Or(id, stated); stated != "" && identifier.Canonical(id) != identifier.Canonical(stated) {
			return errors.New("--identifier differs from the claim 证照标识")
		}

		s := &sender{dir: *dir, authority: f, opened: true, notices: cli.Stderr(c)}
		derive := id != "" && handle == ""
		supersede := statement.Version(id) > 1 && *address != ""
		if derive || supersede || register {
			if s.node, s.token, err = dial(*address, *tokenFile); err != nil {
				return fmt.Errorf("an identifier and --register need a node: %w", err)
			}

			defer s.node.Close()

			cli.PrintNode(c, *address)
			if err := s.meet(c.Context()); err != nil {
				return err
			}

			// a credential that is never printed must leave nothing in the outbox
			if s.unanswered != nil {
				return s.unanswered
			}

			if err := s.chooseSigner(c); err != nil {
				return err
			}
		}

		if derive {
			if claims.Handle, err = s.licenceHandle(c.Context(), id); err != nil {
				return err
			}
		}

		text, given, err := f.Issue(claims)
		if err != nil {
			return err
		}

		read, err := formats.Read(text, nil)
		if err != nil {
			return err
		}

		issuance, err := issuanceOf(f, read)
		if err != nil {
			return err
		}

		issuance.Identifier = id // the code need not show it
		issuance.IssuedEarlier = false
		if statement.Version(id) > 1 && !supersede {
			s.notices.Printf("WARNING: without a node, the lower versions of the licence are not superseded\n")
		} else if err := s.supersede(c.Context(), issuance); err != nil {
			return fmt.Errorf("superseding the lower versions: %w", err)
		}

		if register {
			if _, err := s.register(c, []statuslog.Event{issuance.Event}); err != nil {
				return err
			}
		}

		if image != "" {
			if err := writePNG(image, text); err != nil {
				return err
			}
		}

		out := issueOutput{
			text,
			hex.EncodeToString(given[:]),
			claims.IsPresentation,
			claims.IssuedAt,
			claims.ExpiresAt,
			issuance.Subject,
		}
		return cli.Emit(c, out, func(w i18n.Printer) { w.Printf("%s\n", text) })
	})
}

// typeCode returns the code of the type that text names. A code needs no node.
func typeCode(ctx context.Context, addresses, text string) (string, error) {
	if national.IsValidType(text) {
		return text, nil
	}

	if addresses == "" {
		return "", fmt.Errorf("give the type's code, or a node that knows its name: %w", cli.ErrNoNode)
	}

	return cli.CallNode(addresses, func(n *client.Client) (string, error) { return cli.ResolveTypeCode(ctx, n, text) })
}

// licenceHandle asks the node for the handle of the licence with an identifier.
func (s *sender) licenceHandle(ctx context.Context, id string) (handle [qrcode.HandleSize]byte, err error) {
	status, err := s.node.LookupStatus(ctx, s.token, api.StatusRequest{
		Province:    s.authority.Province,
		Identifier:  id,
		Consistency: "linearizable",
	})
	if err != nil {
		return handle, err
	}

	if status.Handle == "" {
		return handle, errors.New(
			"the node returned no handle: it needs your province's authority token, a grant of the identifier's type as HT1, and no events from before that grant under a later subject key",
		)
	}

	return parseHandle(status.Handle)
}

func writePNG(file, text string) error {
	image, err := qrcode.RenderPNG(text)
	if err != nil {
		return err
	}

	return writePrivate(file, image)
}

// writePrivate creates a file that only its owner can read. It fails if the file exists.
func writePrivate(file string, data []byte) error {
	f, err := osfile.Create(file)
	if err != nil {
		return err
	}

	_, err = f.Write(data)
	return errors.Join(err, f.Close())
}

func lifetime(claims *authority.Claims, days int, presentation time.Duration) error {
	switch {
	case days < 0 || days > 100*366:
		return fmt.Errorf("--days %d, want 0 (no expiry) to %d", days, 100*366)
	case presentation < 0 || presentation > qrcode.MaxPresentationLifetime:
		return fmt.Errorf("--presentation %v, want at most %v", presentation, qrcode.MaxPresentationLifetime)
	case presentation > 0:
		claims.IsPresentation = true
		claims.ExpiresAt = claims.IssuedAt.Add(max(presentation, time.Second))
	case days > 0:
		claims.ExpiresAt = claims.IssuedAt.Add(time.Duration(days) * 24 * time.Hour)
	}

	return nil
}

func faceClaims(pairs []string) ([]credential.Claim, error) {
	var face []credential.Claim
	for i, pair := range pairs {
		name, value, ok := strings.Cut(pair, "=")
		if !ok || name == "" || value == "" {
			return nil, fmt.Errorf("--claim number %d is not NAME=VALUE", i+1)
		}

		face = append(face, credential.Claim{Name: name, Value: value})
	}

	return face, nil
}

// parseHandle reads a status handle. Its errors do not repeat it.
func parseHandle(s string) (handle [qrcode.HandleSize]byte, err error) {
	raw, err := hex.DecodeString(s)
	if err != nil || len(raw) != len(handle) {
		return handle, errors.New("--handle: want 32 hexadecimal digits")
	}

	copy(handle[:], raw)
	return handle, nil
}
