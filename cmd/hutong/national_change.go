package main

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/node/ceremony/coordinator"
	"github.com/hutong-project/hutong/node/client"
	"github.com/hutong-project/hutong/node/httpapi"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/head"
	"github.com/hutong-project/hutong/trust/national"
	"github.com/hutong-project/hutong/trust/strictjson"
)

type changeOutput struct {
	Province trust.Province    `json:"province"`
	Status   national.Status   `json:"status"`
	Since    trust.Time        `json:"since"`
	Reason   string            `json:"reason,omitzero"`
	LastHead *national.HeadRef `json:"lastHead,omitzero"`
}

func (a *app) nationalSuspend() *cobra.Command {
	return a.nationalChange("suspend", "Suspend a province: what it issues from now on cannot be decided", national.Suspended)
}

func (a *app) nationalReadmit() *cobra.Command {
	return a.nationalChange("readmit", "End the suspension of a province", national.Admitted)
}

func (a *app) nationalWithdraw() *cobra.Command {
	return a.nationalChange("withdraw", "Withdraw a suspended province for ever; what it issued before keeps its answer", national.Withdrawn)
}

func (a *app) nationalChange(verb, short string, status national.Status) *cobra.Command {
	var dir string
	var nodes []string
	change := coordinator.Change{Status: status}
	c := &cobra.Command{
		Use: verb + " --dir DIR CODE", Short: short, Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			code, err := trust.ParseProvince(args[0])
			if err != nil {
				return err
			}
			return changing(dir, coordinator.Load, func(f *coordinator.Coordinator) error {
				if status == national.Withdrawn {
					if change.LastHead, err = lastHead(c.Context(), f, nodes, code); err != nil {
						return err
					}
				}
				e, err := f.Change(code, change, a.now())
				if err != nil {
					return err
				}
				out := changeOutput{e.Code, e.Status, e.Since, e.Reason, e.LastHead}
				return a.emit(out, func(w io.Writer) {
					fmt.Fprintf(w, "%s is %s since %s in the draft; sign and publish it\n", out.Province, out.Status, out.Since)
				})
			})
		},
	}
	c.Flags().StringVar(&dir, "dir", "", "the coordinator's folder")
	c.Flags().StringVar(&change.Reason, "reason", "", "why, for people")
	require(c, "dir", "reason")
	if status == national.Withdrawn {
		c.Flags().StringArrayVar(&nodes, "node", nil, "address of a node of another province, which tells the last head; all that are named must agree; may be repeated")
		require(c, "node")
	}
	return c
}

// lastHead names the head of a suspended province at which every one of the nodes stands.
func lastHead(ctx context.Context, f *coordinator.Coordinator, nodes []string, code trust.Province) (last *national.HeadRef, err error) {
	for _, node := range nodes {
		if err := standsStill(ctx, node, code); err != nil {
			return nil, err
		}
		d, err := headAt(ctx, f.CheckLastHead, node, code)
		if err != nil {
			return nil, err
		}
		ref := national.HeadRef{Session: d.Session, Sequence: d.Sequence, Digest: d.Digest}
		if last != nil && ref != *last {
			return nil, trust.Refuse(trust.Contradiction, "%s ended with head %d of session %d at %s, and with head %d of session %d at %s; ask again when the nodes have told each other",
				code, last.Sequence, last.Session, nodes[0], ref.Sequence, ref.Session, node)
		}
		last = &ref
	}
	return last, nil
}

// standsStill refuses a node that may still take in heads of the province: who withdraws it names a head that all will hold
// when the list is signed, days later.
func standsStill(ctx context.Context, node string, code trust.Province) error {
	n, err := client.New(node)
	if err != nil {
		return err
	}
	defer n.Close()
	state, err := n.Node(ctx)
	if err != nil {
		return err
	}
	if state.Province == code {
		return trust.Refuse(trust.NotReady, "%s is a node of %s itself, which goes on signing heads that nobody hears; ask one of another province", node, code)
	}
	for _, p := range state.Provinces {
		if p.Province == code && p.Status != string(national.Suspended) {
			return trust.Refuse(trust.NotReady, "%s has %s as %s and takes in its heads; publish the list that suspends it there first", node, code, p.Status)
		}
	}
	return nil
}

// headAt asks a node for the head of a province, which signed must accept.
func headAt(ctx context.Context, signed func(trust.Province, *head.Document) error, node string, code trust.Province) (*head.Document, error) {
	n, err := client.New(node)
	if err != nil {
		return nil, err
	}
	defer n.Close()
	answer, err := n.Raw(ctx, "/v1/heads")
	if err != nil {
		return nil, err
	}
	var heads []httpapi.HeadState
	if err := strictjson.Unmarshal(answer, &heads); err != nil {
		return nil, fmt.Errorf("reading the heads of %s: %w", node, err)
	}
	for _, h := range heads {
		if h.Province != code {
			continue
		}
		d, err := head.Read(h.Envelope)
		if err != nil {
			return nil, err
		}
		return d, signed(code, d)
	}
	return nil, trust.Refuse(trust.UnknownProvince, "%s holds no head of %s; ask a node that does", node, code)
}
