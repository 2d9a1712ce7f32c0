// Package crls fetches the CRLs that the local province's trust list names, over LDAP and HTTP, and
// imports them into the status log (docs/formats/crl.md).
//
// Only the Raft leader fetches, on a schedule that follows the validity of each CRL. A request for
// a verdict never causes a fetch, and no address is taken from a presented credential, so a caller
// can neither direct the node to a server nor make a verdict wait for one. The servers are not
// trusted: a CRL counts because its CA signed it. Downloads are bounded in size and time, and go
// only to public addresses and to those that the operator has allowed. If the machine has a forward
// proxy, HTTP requests go to that proxy instead, and LDAP tries a tunnel through it first.
package crls

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/node/server/route"
)

// callFetchResults asks the leader for the results of its fetches. If the request is true, the
// leader first makes all addresses due.
const callFetchResults = "crls"

// A Service fetches a province's CRLs. The zero value is ready for Feature.
type Service struct{ scheduler scheduler }

// State returns the response of GET /v1/crls, in English. It fails if the node cannot read its log,
// or does not catch up with the leader.
func (service *Service) State(ctx context.Context) (api.CRLs, error) {
	return service.scheduler.report(ctx, false)
}

// UncheckedAnchors returns the unsorted IDs of the anchors that api.CRLs.UncheckedAnchors counts.
func (service *Service) UncheckedAnchors() ([]string, error) {
	return service.scheduler.uncheckedAnchors()
}

// Feature fetches CRLs while its node leads, and reports on them on every node.
func (service *Service) Feature() feature.Feature {
	s := &service.scheduler
	return feature.Feature{
		Open: func(h *feature.Host) error {
			fetcher := newFetcher(newRestrictedDialer(h.Config), fetchTimeout)
			if h.Config.CRLs.Proxy != "" {
				proxy, err := loadProxyURL(h.Config.CRLs, h.Protector)
				if err != nil {
					return fmt.Errorf("crls.proxy: %w", err)
				}

				fetcher.client = newProxyClient(proxy)
				fetcher.dialTunnel = tunnelDialer{proxy: proxy}.Dial
			}

			s.open(h, fetcher, time.Duration(h.Config.CRLs.Interval))
			return h.Metrics.Register(metricsCollector{s})
		},
		Routes: func(*route.Shared) []route.Route { return s.routes() },
		Calls:  []feature.CallHandler{feature.NewCallHandler(callFetchResults, s.serveFetchResults)},
		Run:    s.run,
	}
}

var (
	privateRanges  = mustParsePrefixes("10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "fc00::/7")
	loopbackRanges = mustParsePrefixes("127.0.0.0/8", "::1/128")
)

func mustParsePrefixes(texts ...string) (prefixes []netip.Prefix) {
	for _, text := range texts {
		prefixes = append(prefixes, netip.MustParsePrefix(text))
	}

	return prefixes
}

// newRestrictedDialer returns a dialer that also allows private networks, where the directories of
// government CAs are. It allows loopback addresses only if the whole cluster is on this machine,
// because real certificates name 127.0.0.1 by mistake.
func newRestrictedDialer(cfg *config.Config) restrictedDialer {
	dialer := restrictedDialer{AllowedRanges: slices.Concat(privateRanges, cfg.CRLs.AllowedRanges())}
	isRemote := func(m config.Member) bool {
		host, _, _ := net.SplitHostPort(m.Address)
		return host != "localhost" && !net.ParseIP(host).IsLoopback()
	}
	if !slices.ContainsFunc(cfg.Cluster.Members, isRemote) {
		dialer.AllowedRanges = append(dialer.AllowedRanges, loopbackRanges...)
	}

	return dialer
}

func (s *scheduler) routes() []route.Route {
	return []route.Route{
		{
			Pattern:   "GET /v1/crls",
			Policy:    route.Anyone,
			Audit:     route.AuditLookup,
			Class:     route.OtherEndpoint,
			Handle:    func(c *route.Call) error { return s.handleReport(c, false) },
			SummaryZH: "本省获取的证书吊销列表的状态",
			SummaryEN: "State of the CRLs that the province fetches",
			Response:  api.CRLs{},
		},
		{
			Pattern:       "POST /v1/crls/fetch",
			Policy:        route.OperatorOnly,
			Audit:         route.AuditChange,
			Class:         route.OtherEndpoint,
			Handle:        func(c *route.Call) error { return s.handleReport(c, true) },
			SummaryZH:     "立即获取全部证书吊销列表",
			SummaryEN:     "Fetch all CRLs now",
			RequiredToken: "operator",
			Response:      api.CRLs{},
		},
	}
}

func (s *scheduler) handleReport(c *route.Call, fetchNow bool) error {
	crls, err := s.report(c.R.Context(), fetchNow)
	if err != nil {
		return err
	}

	for _, p := range crls.Partitions {
		for i := range p.Addresses {
			route.Translate(c.W, c.R, &p.Addresses[i].Error)
		}
	}

	return c.WriteJSON(crls)
}

// report joins the leader's results with this node's log. Without a leader, the log alone
// still tells what is overdue.
func (s *scheduler) report(ctx context.Context, fetchNow bool) (api.CRLs, error) {
	leader, results, err := s.askLeaderForResults(ctx, fetchNow)
	if err != nil && fetchNow {
		return api.CRLs{}, err
	}

	if err == nil { // the log must include what the leader says that it has imported
		ctx, cancel := context.WithTimeout(ctx, route.CatchUpTimeout)
		defer cancel()
		if err := s.host.Registry.WaitApplied(ctx, results.Applied); err != nil {
			return api.CRLs{}, err
		}
	}

	partitions, err := s.describePartitions(results.Results)
	if err != nil {
		return api.CRLs{}, err
	}

	uncheckedIDs, err := s.uncheckedAnchors()
	if err != nil {
		return api.CRLs{}, err
	}

	return api.CRLs{Leader: leader, Partitions: partitions, UncheckedAnchors: len(uncheckedIDs)}, nil
}

func (s *scheduler) askLeaderForResults(
	ctx context.Context,
	fetchNow bool,
) (leader string, results leaderResults, err error) {
	leader, _, isLeader := s.host.Registry.Leader()
	switch {
	case leader == "":
		return "", results, consensus.ErrNoLeader
	case isLeader:
		results, err = s.serveFetchResults(ctx, fetchNow)
	default:
		results, err = feature.CallMember[leaderResults](ctx, s.host.Members, leader, callFetchResults, fetchNow)
	}

	if err != nil {
		return "", leaderResults{}, fmt.Errorf("%w: asking %s about the CRLs: %v", consensus.ErrNoLeader, leader, err)
	}

	return leader, results, nil
}
