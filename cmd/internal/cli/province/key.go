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
	return cli.Group("key", "List, replace and drop the province's keys and certificates",
		newKeyListCommand(), newKeyRotateCommand(), newKeyDropCommand(), newKeyIssueCommand())
}

// These are the additional kinds that `key rotate` accepts, beyond those defined in admin/province.
const (
	peerKind        province.KeyKind = "peer"
	certificateKind province.KeyKind = "certificates"
)

// stepsAfterRotation holds the steps that the operator must take after rotating each kind of key.
var stepsAfterRotation = map[province.KeyKind]phrase.Text{
	province.ListKey:       phrase.New("Once the national list includes the key, run `hutong province join`, sign a trust list with the new key, and drop the old one with `hutong province key drop`."),
	province.HeadKey:       phrase.New("Install the bundles before the national list includes the key. Then run `hutong province join`, and drop the old key with `hutong province key drop`."),
	province.OperatorKey:   phrase.New("Run `hutong province publish` before you install the bundles. Close the old key with `hutong province key drop` once it is no longer in use, or immediately if it was stolen."),
	province.SubjectKey:    phrase.New("Install the bundles first; then run `hutong province publish`."),
	province.EncryptionKey: phrase.New("Install the bundles first; then run `hutong province publish`."),
	province.StorageKey:    phrase.New("Keep a copy of the key separately from the backups, which cannot be restored without it."),
	province.AuditKey:      phrase.New("If the readers have changed, run `hutong province publish`."),
	province.SecretKey:     phrase.New("Installing the bundles invalidates all console sessions, holders' codes and download links."),
	province.ConfigKey:     phrase.New("Install the bundles on all nodes and mirrors with `hutong node install --new-key BUNDLE`; then run `hutong province publish`, and destroy the old key's file."),
	peerKind:               phrase.New("Run `hutong province publish`; the trust list then includes both peers. Once the other provinces have that list, run `hutong province key drop NODE`."),
	certificateKind:        phrase.New("Install the bundles, one machine at a time."),
}

const validKindsText = "list, head, operator, subject, encryption, storage, audit, secret, config, peer NODE, certificates"

type keyOutput struct {
	Kind    province.KeyKind `json:"kind"`
	ID      string           `json:"id,omitzero"`
	File    string           `json:"file,omitzero"`    // set only for a new key
	Request trust.Digest     `json:"request,omitzero"` // digest of the new request, if there is one
	Bundles writtenBundles   `json:"bundles"`
}

type keyRotation struct {
	kind            province.KeyKind
	machineName     string // a node or a mirror
	listThreshold   int
	auditReaders    []*sm2sig.PublicKey
	additionalHosts []string
	hasNewCA        bool // set by run
}

func newKeyRotateCommand() *cobra.Command {
	var rotation keyRotation
	c := cli.Command("rotate KIND [NAME]", cobra.RangeArgs(1, 2),
		"Generate a new key of the given kind or renew the certificates, then write the bundles")
	c.Long = `KIND is one of:
  list, head     sign trust lists and heads; the coordinator must admit the new request
  operator       signs status changes for authorities that cannot sign their own
  subject        derives subjects from identifiers
  encryption     decrypts queries and responses from other provinces
  storage        encrypts the data and the backups of the nodes, or of the mirror NAME
  audit          signs the audit logs of the nodes, or of the mirror NAME
  secret         protects sessions, holders' codes, links and objections
  config         signs the province settings and the bundles
  peer NODE      identifies a node to other provinces
  certificates   renews all certificates of nodes and mirrors for two years`
	c.Flags().IntVar(&rotation.listThreshold, "list-threshold", 0,
		"number of list keys that must sign after this change (default: unchanged)")
	cli.ParsedFlag(c, &rotation.auditReaders, auditlog.ReadPublicKeys, "readers", "",
		"for audit: PEM file with the auditors' SM2 public keys (default: unchanged)")
	c.Flags().StringSliceVar(&rotation.additionalHosts, "host", nil,
		"additional host name or IP address of the HTTP interface, such as that of a load balancer")
	return cli.ProvinceKeyDir.WithLockAndProtector(
		cli.MarkMutating(c),
		func(p *province.Province, protector keyfile.Protector, args []string) error {
			rotation.kind = province.KeyKind(args[0])
			rotation.machineName = strings.Join(args[1:], "")
			if err := rotation.validate(); err != nil {
				return err
			}

			out, err := rotation.run(p, protector)
			if err != nil {
				return err
			}

			if out.Bundles, err = writeOutdatedBundles(c, p, protector); err != nil {
				return err
			}

			return cli.Emit(c, out, func(w i18n.Printer) {
				if out.File != "" {
					w.Printf("%s key %s in %s\n", phrase.TermOf("key", out.Kind), shortID(out.ID), out.File)
				}

				out.Bundles.print(w)
				switch rotation.kind {
				case province.ListKey, province.HeadKey:
					printRequestForCoordinator(w, p)
				case province.AuditKey:
					w.Printf("Give %s to the auditor.\n", p.AuditKeysPath(rotation.machineName))
				case peerKind:
					printPeerChangeAdvice(w, p, out.Request)
				}

				if rotation.hasNewCA {
					printEndpointChange(w, p, out.Request)
				}

				w.Printf("%s\n", stepsAfterRotation[rotation.kind])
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

func printRequestForCoordinator(w i18n.Printer, p *province.Province) {
	w.Printf("entry digest\n  %s\n", p.Request.EntryDigest())
	w.Printf("Send %s to the national coordinator; the change takes effect with a new national list.\n",
		filepath.Join(p.Dir(), province.RequestFile))
}

// printEndpointChange explains who must be told that the nodes have new addresses or a new CA.
func printEndpointChange(w i18n.Printer, p *province.Province, requestDigest trust.Digest) {
	w.Printf("Clients will need the addresses and the CA that are now in %s; `hutong province access add` writes profiles that contain them.\n",
		profile.FileName)
	if requestDigest.IsZero() {
		w.Printf("The request still contains the old addresses and CA; run this command again when the keys that sign it are available.\n")
	} else {
		printRequestForCoordinator(w, p)
	}
}

func (r *keyRotation) validate() error {
	isKind := func(kinds ...province.KeyKind) bool { return slices.Contains(kinds, r.kind) }
	switch _, ok := stepsAfterRotation[r.kind]; {
	case !ok:
		return fmt.Errorf("unknown kind of key %.20q; valid kinds: %s", r.kind, validKindsText)
	case isKind(peerKind) && r.machineName == "":
		return errors.New("missing node; usage: hutong province key rotate peer NODE")
	case r.machineName != "" && !isKind(peerKind, province.StorageKey, province.AuditKey):
		return errors.New("unexpected name: only peer, storage and audit take one")
	case r.listThreshold != 0 && !isKind(province.ListKey, province.HeadKey),
		r.auditReaders != nil && !isKind(province.AuditKey),
		r.additionalHosts != nil && !isKind(certificateKind):
		return errors.New("--list-threshold applies only to list and head, --readers to audit, and --host to certificates")
	}

	return nil
}

func (r *keyRotation) run(p *province.Province, protector keyfile.Protector) (keyOutput, error) {
	switch r.kind {
	case certificateKind:
		if err := p.RenewCertificates(protector, time.Now(), r.additionalHosts...); err != nil {
			return keyOutput{}, err
		}

		requestDigest, wasOutdated, err := p.RefreshRequest(protector)
		if err != nil {
			return keyOutput{}, err
		}

		r.hasNewCA = wasOutdated
		return keyOutput{Kind: r.kind, Request: requestDigest}, nil
	case peerKind:
		result, err := p.StartPeerRotation(r.machineName, protector)
		if err != nil {
			return keyOutput{}, err
		}

		return keyOutput{
			Kind:    r.kind,
			ID:      result.Node.NextPeer,
			File:    result.KeyFile,
			Request: result.RequestDigest,
		}, nil
	case province.ListKey, province.HeadKey:
		result, err := p.ChangeKeys(province.KeyChange{
			Role:          national.Role(r.kind),
			AddKey:        true,
			ListThreshold: r.listThreshold,
		}, protector)
		if err != nil {
			return keyOutput{}, err
		}

		return keyOutput{
			Kind:    r.kind,
			ID:      result.KeyID.String(),
			File:    result.KeyFile,
			Request: result.RequestDigest,
		}, nil
	}

	newKey, err := p.RotateKey(r.kind, r.machineName, protector, cli.Now())
	if err != nil {
		return keyOutput{}, err
	}

	if r.auditReaders != nil {
		if err := p.SetAuditReaders(r.auditReaders); err != nil {
			return keyOutput{}, err
		}
	}

	return keyOutput{Kind: r.kind, ID: newKey.ID.String(), File: filepath.Join(p.Dir(), newKey.File)}, nil
}
