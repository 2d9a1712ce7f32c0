package tasks

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/trust/verdict"
)

// The calls between the nodes.
const (
	callTasks    = "tasks"
	callRefusals = "refusals"
)

// refusalsLifetime is how long the cluster's refusals are cached. Thousands of officers may have
// their page open, and `hutong doctor` needs no token.
const refusalsLifetime = 5 * time.Second

// newCallHandler responds in JSON, so that a later release can add members.
func newCallHandler[T any](s *service, kind string, read func(context.Context) (T, error)) feature.CallHandler {
	return feature.NewCallHandler(kind, func(ctx context.Context, _ bool) ([]byte, error) {
		if !s.isRunning.Load() { // the other features may not be open yet
			return nil, consensus.ErrBusy
		}

		value, err := read(ctx)
		if err != nil {
			return nil, err
		}

		return json.Marshal(value)
	})
}

// askMembers returns the responses of the other members by their IDs, and the sorted IDs of those
// that gave none.
func askMembers[T any](ctx context.Context, members feature.Members, kind string) (map[string]T, []string) {
	responses := map[string]T{}
	var missingIDs []string
	feature.CallAllMembers(ctx, members, kind, true, func(id string, body []byte, err error) {
		var response T
		if err != nil || json.Unmarshal(body, &response) != nil {
			missingIDs = append(missingIDs, id)
			return
		}

		responses[id] = response
	})

	slices.Sort(missingIDs)
	return responses, missingIDs
}

// clusterTasks returns the tasks of all members.
func (s *service) clusterTasks(ctx context.Context) (tasks []Task) {
	tasksByNode, missingIDs := askMembers[[]Task](ctx, s.host.Members, callTasks)
	tasksByNode[s.host.Config.Node] = s.localTasks(ctx)
	for _, id := range slices.Sorted(maps.Keys(tasksByNode)) {
		tasks = Merge(tasks, id, tasksByNode[id])
	}

	for i := range tasks {
		if len(tasks[i].At) == len(tasksByNode)+len(missingIDs) {
			tasks[i].At = nil
		}
	}

	if len(missingIDs) > 0 {
		tasks = append(tasks, Unknown(fmt.Sprintf("the certificates, disks and other tasks of %s are unknown (no response)",
			strings.Join(missingIDs, ", "))))
	}

	return tasks
}

// localTasks leaves out the CRLs, which are the same on all members.
func (s *service) localTasks(ctx context.Context) []Task {
	view, _ := s.localProvince()
	return ForNode(&NodeFacts{
		State:        s.cfg.Node.State(ctx),
		Unready:      s.cfg.Node.ReadinessFailures(),
		Metrics:      s.readGauges(),
		HasTrialRoot: view.National != nil && view.National.HasTrialRoot(),
	}, s.host.Now())
}

// readGauges returns the gauges, in the form of NodeFacts.Metrics.
func (s *service) readGauges() map[string]float64 {
	samples := map[string]float64{}
	families, _ := s.host.Metrics.Gather() // after an error, the other metrics are still there
	for _, family := range families {
		for _, metric := range family.Metric {
			if metric.Gauge == nil {
				continue
			}

			var labels []string
			for _, label := range metric.Label {
				labels = append(labels, fmt.Sprintf("%s=%q", label.GetName(), label.GetValue()))
			}

			name := family.GetName()
			if len(labels) > 0 {
				name += "{" + strings.Join(labels, ",") + "}"
			}

			samples[name] = metric.Gauge.GetValue()
		}
	}

	return samples
}

// refusalsOf returns the cluster's counts for one authority, or for all if authority is empty.
func (s *service) refusalsOf(ctx context.Context, authority string) api.Refusals {
	all := s.clusterRefusals(ctx)
	refusals := api.Refusals{Counts: []api.RefusalCount{}, Missing: all.Missing, Since: all.Since, Off: all.Off}
	for _, count := range all.Counts {
		if authority == "" || count.Authority == authority {
			refusals.Counts = append(refusals.Counts, count)
		}
	}

	return refusals
}

// clusterRefusals returns the sum of all members' counts. The caller must not modify it.
func (s *service) clusterRefusals(ctx context.Context) api.Refusals {
	if s.host.Config.Records.Off {
		return api.Refusals{Off: true}
	}

	s.refusalsTurn <- struct{}{}
	defer func() { <-s.refusalsTurn }()

	_, province := s.localProvince()
	var listNumber uint64
	if province.List != nil {
		listNumber = province.List.Number
	}

	isCacheCurrent := time.Since(s.refusalsReadAt) < refusalsLifetime && listNumber == s.refusalsListNumber
	if isCacheCurrent {
		return s.refusals
	}

	// Other callers share the result, so this caller cannot cancel the calls. Each has a timeout.
	shares, missingIDs := askMembers[api.Refusals](context.WithoutCancel(ctx), s.host.Members, callRefusals)
	if local, err := s.cfg.Refusals(); err != nil {
		missingIDs = append(missingIDs, s.host.Config.Node)
		slices.Sort(missingIDs)
	} else {
		shares[s.host.Config.Node] = local
	}

	s.refusals = sumRefusals(shares)
	s.refusals.Missing = missingIDs
	s.refusalsReadAt = time.Now()
	s.refusalsListNumber = listNumber
	return s.refusals
}

func sumRefusals(sharesByNode map[string]api.Refusals) (sum api.Refusals) {
	totals := map[[2]string]api.RefusalCount{}
	for _, share := range sharesByNode {
		sum.Since = max(sum.Since, share.Since)
		for _, count := range share.Counts {
			key := [2]string{count.Authority, string(count.Reason)}
			total := totals[key]
			count.Last7Days += total.Last7Days
			count.Last30Days += total.Last30Days
			count.Latest = max(count.Latest, total.Latest)
			count.Unresolved = count.Unresolved || total.Unresolved
			count.Message.ZH, count.Message.EN, _ = verdict.CodeMessages(count.Reason)
			totals[key] = count
		}
	}

	sum.Counts = slices.SortedFunc(maps.Values(totals), compareRefusals)
	return sum
}

func compareRefusals(a, b api.RefusalCount) int {
	switch {
	case a.Unresolved && !b.Unresolved:
		return -1
	case b.Unresolved && !a.Unresolved:
		return 1
	}

	return cmp.Or(
		cmp.Compare(b.Last7Days, a.Last7Days),
		cmp.Compare(b.Last30Days, a.Last30Days),
		cmp.Compare(a.Authority, b.Authority),
		cmp.Compare(a.Reason, b.Reason),
	)
}
