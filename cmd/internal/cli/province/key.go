package province

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/cmd/internal/profile"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/security/auditlog"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/national"
)

func newKeyCommand() *cobra.Command {
	return cli.Group(
		"key",
		"List, replace and drop the province's keys and certificates",
		newKeyListCommand(),
		newKeyRotateCommand(),
		newKeyDropCommand(),
		newKeyIssueCommand(),
	)
}

// These are the additional kinds that `key rotate` accepts, beyond those defined in admin/province.
const (
	peerKind        province.KeyKind = "peer"
	certificateKind province.KeyKind = "certificates"
)

// stepsAfterRotation holds the steps that the operator must take after rotating each kind of key.
var stepsAfterRotation = map[province.KeyKind]phrase.Text{
	province.ListKey: phrase.New(
		"When the national list names the key, run `hutong province join`, sign a trust list with the new key, and drop the old one with `hutong province key drop`.",
	),
	province.HeadKey: phrase.New(
		"Install the bundles before the national list names the key. Then run `hutong province join`, and drop the old key with `hutong province key drop`.",
	),
	province.OperatorKey: phrase.New(
		"Run `hutong province publish` before you install the bundles. Close the old key with `hutong province key drop` once it is unused, or immediately after a theft.",
	),
	province.SubjectKey:    phrase.New("Install the bundles first; then run `hutong province publish`."),
	province.EncryptionKey: phrase.New("Install the bundles first; then run `hutong province publish`."),
	province.StorageKey: phrase.New(
		"Keep a copy of the key apart from the backups: they cannot be restored without it.",
	),
	province.AuditKey: phrase.New("If the readers have changed, run `hutong province publish`."),
	province.SecretKey: phrase.New(
		"Installing the bundles ends all console sessions, holders' codes and download links.",
	),
	province.ConfigKey: phrase.New(
		"Install the bundles on all nodes and mirrors with `hutong node install --new-key BUNDLE`; then run `hutong province publish`, and destroy the old key's file.",
	),
	peerKind: phrase.New(
		"Run `hutong province publish`; the trust list then names both peers. When the other provinces have it, run `hutong province key drop NODE`.",
	),
	certificateKind: phrase.New("The nodes load new certificates without a restart."),
}

const validKindsText = "list, head, operator, subject, encryption, storage, audit, secret, config, peer NODE, certificates"

type keyOutput struct {
	Kind    province.KeyKind `json:"kind"`
	ID      string           `json:"id,omitzero"`
	File    string           `json:"file,omitzero"`    // set only for a new key
	Request trust.Digest     `json:"request,omitzero"` // digest of the new request, if there is one
	Bundles bundles          `json:"bundles"`
}

type keyRotation struct {
	kind          province.KeyKind
	owner         string // a node or a mirror
	listThreshold int
	auditReaders  []*sm2sig.PublicKey
	hosts         []string
	hasNewCA      bool // set by run
}

func newKeyRotateCommand() *cobra.Command {
	var r keyRotation
	c := cli.Command(
		"rotate KIND [NAME]",
		cobra.RangeArgs(1, 2),
		"Generate the next key of a kind, or renew the certificates; write the bundles",
	)
	c.Long = `KIND is one of:
  list, head     sign trust lists and heads; the coordinator must admit the new request
  operator       signs status changes for authorities that cannot
  subject        derives subjects from identifiers
  encryption     decrypts queries and answers of other provinces
  storage        encrypts the data and the backups of the nodes, or of the mirror NAME
  audit          signs the audit logs of the nodes, or of the mirror NAME
  secret         protects sessions, holders' codes, links and objections
  config         signs the province settings and the bundles
  peer NODE      identifies a node to other provinces
  certificates   renews all certificates of nodes and mirrors for two years`
	c.Flags().IntVar(
		&r.listThreshold,
		"list-threshold",
		0,
		"number of list keys that must sign from then on (default: unchanged)",
	)
	cli.ParsedFlag(
		c,
		&r.auditReaders,
		auditlog.ReadKeys,
		"readers",
		"",
		"PEM file with the auditors' SM2 public keys, for audit (default: unchanged)",
	)
	c.Flags().StringSliceVar(
		&r.hosts,
		"host",
		nil,
		"further name or IP address of the HTTP interface, such as a load balancer's",
	)
	return cli.ProvinceDir.WithKeys(
		cli.MarkMutating(c),
		func(p *province.Province, protector keyfile.Protector, args []string) error {
			r.kind = province.KeyKind(args[0])
			r.owner = strings.Join(args[1:], "")
			if err := r.validate(); err != nil {
				return err
			}

			out, err := r.run(p, protector)
			if err != nil {
				return err
			}

			if out.Bundles, err = writeBundles(c, p, protector); err != nil {
				return err
			}

			return cli.Emit(c, out, func(w i18n.Printer) {
				if out.File != "" {
					w.Printf("%s key %s in %s\n", string(out.Kind), shortID(out.ID), out.File)
				}

				out.Bundles.print(w)
				switch r.kind {
				case province.ListKey, province.HeadKey:
					printKeyRequest(w, p)
				case province.AuditKey:
					w.Printf("Give %s to the auditor.\n", p.AuditKeysPath(r.owner))
				case peerKind:
					printPeerRequest(w, out.Request)
				}

				if r.hasNewCA {
					printEndpointChange(w, p, out.Request)
				}

				w.Printf("%s\n", stepsAfterRotation[r.kind])
			})
		},
	)
}

// shortID abbreviates a key id to its start, and a peer id to its end, because all peer ids have
// the same prefix.
func shortID(id string) string {
	if d, err := trust.ParseDigest(id); err == nil {
		return d.Short()
	}

	return "…" + id[max(0, len(id)-11):]
}

func printKeyRequest(w i18n.Printer, p *province.Province) {
	w.Printf("request digest\n  %s\n", p.RequestDigest)
	w.Printf("Send %s to the national coordinator; the change takes effect with a new national list.\n",
		filepath.Join(p.Dir(), province.RequestFile))
}

// printEndpointChange explains who must be told that the nodes have new addresses or a new CA.
func printEndpointChange(w i18n.Printer, p *province.Province, request trust.Digest) {
	w.Printf(
		"Clients then need the addresses and the CA that %s now has; `hutong province access add` writes such profiles.\n",
		profile.FileName,
	)
	if request.IsZero() {
		w.Printf("The request still names the old ones; repeat this command when its keys are here.\n")
	} else {
		printKeyRequest(w, p)
	}
}

func (r *keyRotation) validate() error {
	isKind := func(kinds ...province.KeyKind) bool { return slices.Contains(kinds, r.kind) }
	switch _, ok := stepsAfterRotation[r.kind]; {
	case !ok:
		return fmt.Errorf("there is no kind of key %.20q; choose one of: %s", r.kind, validKindsText)
	case isKind(peerKind) && r.owner == "":
		return errors.New("name the node: hutong province key rotate peer NODE")
	case r.owner != "" && !isKind(peerKind, province.StorageKey, province.AuditKey):
		return errors.New("only peer, storage and audit take a name; leave it out")
	case r.listThreshold != 0 && !isKind(province.ListKey, province.HeadKey),
		r.auditReaders != nil && !isKind(province.AuditKey),
		r.hosts != nil && !isKind(certificateKind):
		return errors.New("--list-threshold goes with list, --readers with audit, and --host with certificates")
	}

	return nil
}

func (r *keyRotation) run(p *province.Province, protector keyfile.Protector) (keyOutput, error) {
	switch r.kind {
	case certificateKind:
		if err := p.RenewCertificates(protector, time.Now(), r.hosts...); err != nil {
			return keyOutput{}, err
		}

		request, wasOutdated, err := p.RefreshRequest(protector)
		if err != nil {
			return keyOutput{}, err
		}

		r.hasNewCA = wasOutdated
		return keyOutput{Kind: r.kind, Request: request}, nil
	case peerKind:
		result, err := p.StartPeerRotation(r.owner, protector)
		if err != nil {
			return keyOutput{}, err
		}

		return keyOutput{Kind: r.kind, ID: result.Node.NextPeer, File: result.KeyFile, Request: result.RequestDigest}, nil
	case province.ListKey, province.HeadKey:
		result, err := p.ChangeKeys(province.KeyChange{
			Role:          national.Role(r.kind),
			AddKey:        true,
			ListThreshold: r.listThreshold,
		}, protector)
		if err != nil {
			return keyOutput{}, err
		}

		return keyOutput{Kind: r.kind, ID: result.KeyID.String(), File: result.KeyFile, Request: result.RequestDigest}, nil
	}

	k, err := p.RotateKey(r.kind, r.owner, protector, cli.Now())
	if err != nil {
		return keyOutput{}, err
	}

	if r.auditReaders != nil {
		if err := p.SetAuditReaders(r.auditReaders); err != nil {
			return keyOutput{}, err
		}
	}

	return keyOutput{Kind: r.kind, ID: k.ID.String(), File: filepath.Join(p.Dir(), k.File)}, nil
}
