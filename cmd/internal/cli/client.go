package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/nodeclient"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// WithNode adds --node and --token-file, and runs action with a client for that node.
// tokenDescription appears in the help.
func WithNode(
	c *cobra.Command,
	tokenDescription string,
	action func(nodeClient *client.Client, token string, args []string) error,
) *cobra.Command {
	address := NodeFlag(c)
	tokenFile := TokenFlag(c, tokenDescription)
	return SetAction(c, func(args []string) error {
		token, err := ReadToken(*tokenFile)
		if err != nil {
			return err
		}

		nodeClient, err := nodeclient.Open(*address)
		if err != nil {
			return err
		}
		defer nodeClient.Close()

		if isMutating(c) {
			PrintTargetNode(c, *address)
		}

		return action(nodeClient, token, args)
	})
}

// CallNode calls fn with a client for the node at address.
func CallNode[T any](address string, fn func(*client.Client) (T, error)) (result T, err error) {
	n, err := nodeclient.Open(address)
	if err != nil {
		return result, err
	}
	defer n.Close()

	return fn(n)
}

// FetchNodeState asks the node at address for its state.
func FetchNodeState(ctx context.Context, address string) (api.NodeState, error) {
	return CallNode(address, func(n *client.Client) (api.NodeState, error) { return n.Node(ctx) })
}

// FetchHead fetches a province's latest head from a node. It does not verify the signature.
func FetchHead(ctx context.Context, n *client.Client, province trust.Province) (*head.Document, error) {
	response, err := n.FetchRaw(ctx, "/v1/heads")
	if err != nil {
		return nil, err
	}

	var heads []api.HeadState
	if err := strictjson.UnmarshalResponse(response, &heads); err != nil {
		return nil, fmt.Errorf("reading the heads of %s: %w", n.BaseURL(), err)
	}

	for _, h := range heads {
		if h.Province == province {
			return head.Read(h.Envelope)
		}
	}

	return nil, trust.Refuse(trust.UnknownProvince, "%s has no head of %s; ask a node that does", n.BaseURL(), province)
}

// FetchNationalList fetches the node's newest national list. It does not verify the signatures.
func FetchNationalList(ctx context.Context, nodeClient *client.Client) (*national.List, error) {
	raw, err := nodeClient.FetchRaw(ctx, "/v1/national-list")
	if err != nil {
		return nil, err
	}

	d, err := national.Read(raw)
	if err != nil {
		return nil, err
	}

	return &d.List, nil
}

// ResolveTypeCode returns the code of the credential type that text names: see
// national.Catalogue.Resolve. It asks nodeClient for the catalogue only if text is a name. An empty
// text stays empty.
func ResolveTypeCode(ctx context.Context, nodeClient *client.Client, text string) (string, error) {
	if text == "" || national.IsValidType(text) {
		return text, nil
	}

	l, err := FetchNationalList(ctx, nodeClient)
	if err != nil {
		return "", err
	}

	return l.Catalogue.Resolve(text)
}

// FetchTrustList fetches the province's trust list with the given digest from a node.
func FetchTrustList(
	ctx context.Context,
	nodeAddress string,
	province trust.Province,
	digest trust.Digest,
) (*list.Document, error) {
	path := fmt.Sprintf("/v1/trust-lists/%s?digest=%s", province, digest)
	raw, err := CallNode(nodeAddress, func(n *client.Client) ([]byte, error) { return n.FetchRaw(ctx, path) })
	if err != nil {
		return nil, err
	}

	doc, err := list.Read(raw)
	if err != nil {
		return doc, err
	}

	if doc.Digest != digest {
		return nil, trust.Refuse(trust.DigestMismatch, "trust list of %s has digest %s, but the head pins %s",
			province, doc.Digest.Short(), digest.Short())
	}

	return doc, nil
}
