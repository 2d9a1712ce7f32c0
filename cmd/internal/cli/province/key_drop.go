package province

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/security/tlcp"
	"github.com/hutong-project/hutong/node/security/tlcpcert"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/national"
)

func newKeyDropCommand() *cobra.Command {
	var change province.KeyChange
	c := cli.Command("drop KEYID | NODE | --name NAME | --pair FILE", cobra.MaximumNArgs(1),
		"Stop trusting a replaced or stolen key; its file is kept")
	c.Long = `KEYID is at least 8 digits of an id shown by "hutong province key list". A list key or head key
is removed from the province's request. A status key of the operator or an authority is closed
in the draft, starting at the log position in --until.

Specify NODE to finish rotating that node's peer key. Use --name or --pair to revoke the TLCP
keys of a compromised client or server, or of a removed node.`
	f := c.Flags()
	f.IntVar(&change.ListThreshold, "list-threshold", 0,
		"number of list keys that must sign after this change (default: unchanged)")
	f.BoolVar(&change.IsStolen, "stolen", false, "drop the key even if this invalidates the published trust list")
	untilPosition := f.String("until", "",
		"first log position at which a status key is invalid, such as that of the attacker's first batch, or \"now\" to ask a node")
	pairName := f.String("name", "", "revoke all certificate pairs issued under this name or node id")
	pairFile := f.String("pair", "", "revoke the certificate pair in this file")
	nodeAddresses := cli.OptionalNodeFlag(c)
	c.MarkFlagsMutuallyExclusive("name", "pair")
	return cli.ProvinceKeyDir.WithLock(cli.MarkMutating(c), func(p *province.Province, args []string) error {
		hasKeyOrNode := len(args) > 0
		hasPairFlag := *pairName != "" || *pairFile != ""
		if hasKeyOrNode == hasPairFlag {
			return errors.New("specify exactly one of a key id, a node, --name or --pair; `hutong province key list` shows the keys")
		}

		if hasPairFlag {
			return revokeCertPairs(c, p, *pairName, *pairFile)
		}

		if _, err := p.Node(args[0]); err == nil {
			return finishPeerRotation(c, p, args[0])
		}

		kind, err := p.DroppableKeyKind(args[0])
		if err != nil {
			return err
		}

		if kind == province.StatusKeyKind {
			return closeStatusKey(c, p, args[0], *untilPosition, *nodeAddresses)
		}

		change.Role = national.Role(kind)
		change.DropKeyPrefix = args[0]
		return dropKeyFromRequest(c, p, change)
	})
}

func dropKeyFromRequest(c *cobra.Command, p *province.Province, change province.KeyChange) error {
	protector, err := cli.ReadProtector(c)
	if err != nil {
		return err
	}

	result, err := p.ChangeKeys(change, protector)
	if err != nil {
		return err
	}

	return cli.Emit(
		c,
		keyOutput{
			Kind:    province.KeyKind(change.Role),
			ID:      result.KeyID.String(),
			Request: result.RequestDigest,
			Bundles: writtenBundles{},
		},
		func(w i18n.Printer) {
			w.Printf("%s key %s has been dropped from the request\n",
				phrase.TermOf("key", change.Role), result.KeyID.Short())
			printRequestForCoordinator(w, p)
			if change.Role == national.RoleHead {
				cli.PrintHangingIndent(w, 0,
					"The request cannot report a theft. If this key or an earlier head key may have been stolen, give the coordinator its id for `hutong national admit --stolen`; otherwise receipts signed with it will still be confirmed.")
			}

			w.Printf("When that list is published, import it with `hutong province join`.\n")
		},
	)
}

func finishPeerRotation(c *cobra.Command, p *province.Province, nodeID string) error {
	protector, err := cli.ReadProtector(c)
	if err != nil {
		return err
	}

	result, err := p.FinishPeerRotation(nodeID, protector)
	if err != nil {
		return err
	}

	newBundles, err := writeOutdatedBundles(c, p, protector)
	if err != nil {
		return err
	}

	return cli.Emit(
		c,
		keyOutput{peerKind, result.Node.Peer, result.KeyFile, result.RequestDigest, newBundles},
		func(w i18n.Printer) {
			w.Printf("node %s is peer\n  %s\n", result.Node.ID, result.Node.Peer)
			newBundles.print(w)
			w.Printf("Once the node is running with its new bundle, run `hutong province publish`; the old peer is then rejected.\n")
			printPeerChangeAdvice(w, p, result.RequestDigest)
		},
	)
}

func revokeCertPairs(c *cobra.Command, p *province.Province, name, file string) error {
	protector, err := cli.ReadProtector(c)
	if err != nil {
		return err
	}

	pairs := make([]*tlcp.Peer, 1)
	if file == "" {
		pairs, err = p.TLCP().IssuedPairs(name)
	} else {
		pairs[0], err = tlcpcert.ReadPair(file)
	}

	if err != nil {
		return err
	}

	revocation, err := p.TLCP().Revoke(pairs)
	if err != nil {
		return err
	}

	newBundles, err := writeOutdatedBundles(c, p, protector)
	if err != nil {
		return err
	}

	return cli.Emit(c, revocation, func(w i18n.Printer) {
		for _, key := range revocation.Keys {
			w.Printf("revoked the key %s\n", key)
		}

		for _, name := range revocation.Removed {
			w.Printf("removed the login of %q from access.yaml; run `hutong province publish`\n", name)
		}

		newBundles.print(w)
		w.Printf("Also copy tlcp-ca.pem to every other server and client.\n")
	})
}

func closeStatusKey(c *cobra.Command, p *province.Province, keyID, positionText, nodeAddresses string) error {
	untilPosition, err := strconv.ParseUint(positionText, 10, 64)
	switch {
	case positionText == "now" && nodeAddresses == "":
		return cli.ErrNoNode
	case positionText == "now":
		if untilPosition, err = fetchNextLogPosition(c.Context(), nodeAddresses, p.Code); err != nil {
			return err
		}
	case err != nil:
		return errors.New("closing a status key requires a log position; pass --until now for a replaced key, or the position of the attacker's first batch")
	}

	closedKey, err := p.TrustList.CloseStatusKey(keyID, untilPosition, cli.Now())
	if err != nil {
		return err
	}

	out := statusKeyEntry(*closedKey)
	return cli.Emit(c, out, func(w i18n.Printer) {
		w.Printf("in the draft, status key %s of %s is valid only before position %d of the status log\n",
			closedKey.Key.ID().Short(), statusKeyOwner(*closedKey), untilPosition)
		w.Printf("Run `hutong province publish` to put this into force. That reverts all changes that the key signed from that position on.\n")
		w.Printf("Credentials that those changes revoked or suspended will then be in doubt. Their authority must resolve them using `hutong issuer show` and a different key.\n")
	})
}

func statusKeyOwner(k province.StatusKey) phrase.Text {
	if k.AnchorID == "" {
		return phrase.New("the operator")
	}

	return phrase.New("anchor %s", k.AnchorID)
}

// fetchNextLogPosition asks a node of the province for the next position in its status log.
func fetchNextLogPosition(ctx context.Context, node string, provinceCode trust.Province) (uint64, error) {
	state, err := cli.FetchNodeState(ctx, node)
	if err != nil {
		return 0, err
	}

	for _, p := range state.Provinces {
		if p.Province == provinceCode && p.Local {
			return p.Log.NextPosition, nil
		}
	}

	return 0, fmt.Errorf("asking %s for the log's next position: the node belongs to %s and does not keep the log of %s",
		node, state.Province, provinceCode)
}
