package demo

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/hutong-project/hutong/cmd/internal/cluster"
	"github.com/hutong-project/hutong/node/ceremony/authority"
	"github.com/hutong-project/hutong/node/ceremony/province"
	"github.com/hutong-project/hutong/node/client"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/trust/list"
)

// found lets the federation come to be: admission, the national list with two of three signatures, nine nodes, trust
// lists, and every node knowing every province.
func (s *story) found(ctx context.Context) error {
	s.heading("联邦成立 · the federation comes to be")
	s.head()
	begun := time.Now()
	for _, m := range s.members {
		if err := m.Admit(m.typeCode); err != nil {
			return err
		}
		s.add(Line{Step: "接纳 admit " + m.short + " " + string(m.Code), At: string(m.Code), MS: ms(time.Since(begun))})
		begun = time.Now()
	}
	if err := s.Sign(); err != nil {
		return err
	}
	s.add(Line{Step: "国家清单 national list 2 of 3", MS: ms(time.Since(begun))})
	for _, step := range []func(context.Context) error{s.launchAll, s.publishNational, s.publishTrustLists, s.acquainted} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (s *story) launchAll(ctx context.Context) error {
	begun := time.Now()
	for _, m := range s.members {
		if err := m.Launch(func(cfg *config.Config) {
			cfg.Cluster.Heartbeat, cfg.Federation.Exchange = config.Duration(heartbeat), config.Duration(exchange)
		}); err != nil {
			return err
		}
	}
	for _, m := range s.members {
		for i := range m.Clients {
			if err := s.Until(ctx, "node "+m.State.Nodes[i].ID+" to know its leader", time.Minute, func(ctx context.Context) error {
				state, err := m.Clients[i].Node(ctx)
				if err == nil && state.Leader == "" {
					err = errors.New("it knows none")
				}
				return err
			}); err != nil {
				return err
			}
		}
	}
	s.add(Line{Step: "九个节点 nine nodes run", MS: ms(time.Since(begun))})
	return nil
}

func (s *story) publishNational(ctx context.Context) error {
	begun := time.Now()
	for _, m := range s.members {
		if err := m.PublishNational(ctx); err != nil {
			return err
		}
	}
	s.add(Line{Step: "国家清单送达 list adopted", MS: ms(time.Since(begun))})
	return nil
}

func (s *story) publishTrustLists(ctx context.Context) error {
	for _, m := range s.members {
		begun := time.Now()
		grant := province.AnchorGrant{Types: []string{m.typeCode}, Formats: []string{authority.FormatCode, authority.FormatSDJWT}}
		if m.operated {
			grant.Signer = list.SignerOperator
		}
		if err := m.Grant(m.authority, grant); err != nil {
			return err
		}
		if m.sealing != nil {
			if err := m.grantSealing(); err != nil {
				return err
			}
		}
		if err := m.PublishList(ctx); err != nil {
			return err
		}
		s.add(Line{Step: "信任清单 trust list of " + m.short, At: string(m.Code), MS: ms(time.Since(begun))})
	}
	return nil
}

// acquainted waits until every node has a fresh head of every province.
func (s *story) acquainted(ctx context.Context) error {
	begun := time.Now()
	for _, m := range s.members {
		for i := range m.Clients {
			what := "node " + m.State.Nodes[i].ID + " to know every province"
			if err := s.Until(ctx, what, time.Minute, func(ctx context.Context) error {
				return s.knowsAll(ctx, m.Clients[i])
			}); err != nil {
				return err
			}
		}
	}
	s.add(Line{Step: "互通 every node knows all", MS: ms(time.Since(begun))})
	return nil
}

func (s *story) knowsAll(ctx context.Context, c *client.Client) error {
	state, err := c.Node(ctx)
	if err != nil {
		return err
	}
	var missing []string
	known := 0
	for _, p := range state.Provinces {
		switch {
		case p.Freshness != "fresh" || p.List == 0:
			missing = append(missing, string(p.Province)+" "+p.Freshness+" "+p.LastError)
		case len(p.Refused) > 0:
			return cluster.Final(fmt.Errorf("an anchor of %s is refused: %s", p.Province, p.Refused[0].Detail))
		default:
			known++
		}
	}
	if known == len(s.members) {
		return nil
	}
	return errors.New("missing: " + strings.Join(missing, ", "))
}
