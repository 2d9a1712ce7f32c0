package model_test

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/hutong-project/hutong/node"
	"github.com/hutong-project/hutong/node/query/sharing"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

var (
	only         = flag.String("only", "", "operations to use, separated by commas")
	without      = flag.String("without", "", "operations to omit, separated by commas")
	allEndpoints = flag.Int("all-endpoints", 100,
		"percentage of the steps after which all endpoints are asked; otherwise verify, batch and status lookup")
	nodeLogs = flag.Bool("logs", false, "print the history and the nodes' logs as they happen")
)

// An operation is one step of a history. run returns false if the state does not allow it.
type operation struct {
	name   string
	weight int
	run    func(*world) bool
}

// The first basicOperations operations are in every history. Each history omits a third of the
// others, so that the rest meet more often.
const basicOperations = 8

var operations = []operation{
	{"issue-codes", 15, (*world).issueCodes},
	{"issue-file", 15, (*world).issueFile},
	{"issue-all-forms", 30, (*world).issueAllForms},
	{"issue-pdf", 20, (*world).issuePDF},
	{"event", 180, (*world).submitStatusEvent},
	{"wait", 50, (*world).wait},
	{"heartbeats", 10, (*world).changeHeartbeats},
	{"heal", 20, (*world).healAndWaitForAnswers},

	{"correction", 40, (*world).correctEvent},
	{"affirmation", 20, (*world).affirmPDF},
	{"hearsay", 10, (*world).revokeForeignPDF},
	{"new-version", 25, (*world).newVersion},
	{"link-file", 15, (*world).linkFile},
	{"proposal", 20, (*world).proposeEvent},
	{"approval", 30, (*world).approveProposal},
	{"connector", 30, (*world).synchronize},
	{"import", 20, (*world).importSheet},
	{"own-certificate", 8, (*world).ownCertificateEvent},
	{"foreign-certificate", 8, (*world).foreignCertificateEvent},
	{"seal", 30, (*world).sealEvent},
	{"crl", 15, (*world).importCRL},
	{"heartbeat-interval", 10, (*world).changeInterval},

	{"add-anchor", 8, (*world).addAnchor},
	{"second-ca", 6, (*world).secondCA},
	{"share-certificate", 10, (*world).shareCertificate},
	{"anchor-standing", 10, (*world).changeAnchorStanding},
	{"anchor-theft", 4, (*world).anchorTheft},
	{"outsider", 20, (*world).sealAsOutsider},
	{"disguise", 3, (*world).sealWithWithdrawnKey},
	{"completeness", 8, (*world).toggleCompleteness},
	{"next-day", 9, (*world).nextDay},
	{"grant", 12, (*world).toggleGrant},
	{"root-crl", 10, (*world).rootCRL},
	{"membership", 10, (*world).toggleMembership},
	{"withdrawal", 3, (*world).withdrawProvince},
	{"province-theft", 3, (*world).provinceTheft},
	{"compromised", 4, (*world).stealProvinceAndPin},
	{"new-epoch", 10, (*world).newEpoch},

	{"replace-token", 10, (*world).replaceToken},
	{"rotate-status-key", 3, (*world).rotateStatusKey},
	{"rotate-list-key", 3, (*world).rotateListKey},
	{"rotate-head-key", 3, (*world).rotateHeadKey},
	{"rotate-subject-key", 3, (*world).rotateSubjectKey},
	{"rotate-national-key", 3, (*world).rotateNationalKey},

	{"long-wait", 3, (*world).longWait},
	{"stop", 15, (*world).stopNode},
	{"start", 50, (*world).startNode},
	{"restart", 12, (*world).restartNode},
	{"crash", 25, (*world).crashNodes},
	{"lose-subject-keys", 6, (*world).loseSubjectKeys},
	{"partition", 30, (*world).partition},
	{"reconnect", 15, (*world).reconnect},
	{"backup", 8, (*world).backup},
	{"restore", 14, (*world).restore},
	{"new-epoch-and-restore", 5, (*world).restoreAfterNewEpoch},
	{"recover", 3, (*world).recoverNode},
	{"restart-mirror", 12, (*world).restartMirror},
	{"crash-mirror", 12, (*world).crashMirror},
	{"mirror-away", 10, (*world).stopMirrorForHeals},
	{"mirror-ahead", 5, (*world).mirrorAhead},
	{"replace-mirror", 8, (*world).replaceMirror},
}

func TestMain(m *testing.M) {
	trackSyncs()
	tier.Run(m)
}

// useOneFixedSeed makes each rapid.Check of t run one history, with a fixed seed.
func useOneFixedSeed(t *testing.T) {
	for name, value := range map[string]string{
		"rapid.checks":     "1",
		"rapid.seed":       "1",
		"rapid.nofailfile": "true",
		"rapid.shrinktime": "0s",
	} {
		setFlag(t, name, value)
	}

	if testing.Short() {
		check(flag.Set("rapid.checks", "5")) // rapid divides by five
	}
}

// setFlag sets a flag until the end of the test.
func setFlag(t *testing.T, name, value string) {
	before := flag.Lookup(name).Value.String()
	t.Cleanup(func() { check(flag.Set(name, before)) })
	check(flag.Set(name, value))
}

// newMemoryDir creates a directory in memory, where fsync is free, if the system has such a place. The
// caller removes it.
func newMemoryDir(t *testing.T) string {
	dir, err := os.MkdirTemp("/dev/shm", "hutong-model")
	if err != nil {
		return t.TempDir()
	}

	return dir
}

// A simulated federation runs a short random history, in which every answer must agree with the model.
// This is a sample of TestModel, with a seed that its default run does not reach.
func TestShortHistory(t *testing.T) {
	useOneFixedSeed(t)
	const seed, steps = 1000, 30
	runHistory(t, new(outcomes), seed, steps)
}

// runHistory runs one random history of the given number of steps.
func runHistory(t *testing.T, counts *outcomes, seed uint64, steps int) {
	check(flag.Set("rapid.seed", fmt.Sprint(seed)))
	rapid.Check(t, func(r *rapid.T) {
		// Goroutines and timers of the nodes are not deterministic, so a failure is reported as it
		// happened instead of being shrunk.
		w := &world{rapid: r, outcomes: counts, log: slog.New(slog.DiscardHandler)}
		if failure := w.runInFederation(t, func() { w.runRandomSteps(steps) }); failure != nil {
			t.Errorf("the history with -seed %d -length %d:\n%s\nfails at step %d of the run: %v",
				seed, steps, strings.Join(w.history, "\n"), counts.steps, failure)
		}
	})
}

func TestEveryEndpointIsAsked(t *testing.T) {
	var asked []string
	for _, d := range endpoints {
		asked = append(asked, d.routes...)
	}

	declared := append(sharing.StatusEndpoints(), folderRoute)
	for _, rt := range node.Routes() {
		if rt.Class == route.StatusEndpoint {
			declared = append(declared, rt.Pattern)
		}
	}

	asked = slices.Compact(slices.Sorted(slices.Values(asked))) // a live code takes another way behind the same route
	slices.Sort(declared)
	if !slices.Equal(asked, declared) {
		t.Errorf("TestModel asks\n%q\nand the routes declare these endpoints:\n%q", asked, declared)
	}
}

// A failure ends a history.
type failure string

func (w *world) failf(format string, args ...any) { panic(failure(fmt.Sprintf(format, args...))) }

// notef adds a line to the history.
func (w *world) notef(format string, args ...any) {
	line := time.Now().UTC().Format("02T15:04:05.000 ") + fmt.Sprintf(format, args...)
	w.history = append(w.history, line)
	if *nodeLogs {
		fmt.Fprintln(os.Stderr, line)
	}
}

// runInFederation runs one history in a bubble, and returns what ended it early.
func (w *world) runInFederation(t *testing.T, history func()) (failed any) {
	dir := newMemoryDir(t)
	defer os.RemoveAll(dir)

	if *nodeLogs {
		w.log = slog.New(slog.NewTextHandler(os.Stderr, nil))
	}

	guarded := func(run func()) {
		defer func() {
			r := recover()
			if _, expected := r.(failure); r != nil && !expected {
				r = fmt.Sprintf("%v\n%s", r, debug.Stack())
			}

			if failed == nil {
				failed = r
			} else if r != nil {
				failed = fmt.Sprintf("%v\nand then: %v", failed, r)
			}
		}()
		run()
	}

	nodetest.RunInBubble(t, func(*testing.T, context.Context) {
		guarded(func() {
			w.startFederation(dir)
			history()
		})

		guarded(w.shutDown)
	})

	return failed
}

func (w *world) runRandomSteps(steps int) {
	var urn []operation
	for i, o := range operations {
		named := func(list string) bool { return slices.Contains(strings.Split(list, ","), o.name) }
		if !named(*without) &&
			(i < basicOperations || named(*only) || (*only == "" && w.chance("in this history", 67))) {
			urn = append(urn, slices.Repeat([]operation{o}, o.weight)...)
		}
	}

	w.issueCodes()
	w.issueFile()
	w.issuePDF()
	for step := 1; step <= steps; step++ {
		w.outcomes.steps++
		w.runStep(step, urn)
	}

	w.heal()
	for _, l := range w.licences {
		w.waitForModelAnswers(l)
	}
}

// runStep runs one operation and asks the endpoints: about the licence that it touched, about another,
// and about those of an affected province.
func (w *world) runStep(number int, urn []operation) {
	for {
		o := pick(w, "operation", urn)
		lines := len(w.history)
		w.notef("STEP %d: %s", number, o.name)
		if o.run(w) {
			w.outcomes.add("operations", o.name, "run")
			w.isHealed = w.isHealed && o.name == "heal"
			break
		}

		w.history = slices.Delete(w.history, lines, lines+1)
	}

	time.Sleep(pick(w, "pause", []time.Duration{0, 0, 100 * time.Millisecond, 300 * time.Millisecond}))
	other := pick(w, "licence", w.licences)
	asked := cheapEndpoints
	if w.chance("all endpoints", *allEndpoints) {
		asked = endpoints
	}

	w.askAndCheck(w.recent[0], asked)
	w.askAndCheck(other, cheapEndpoints[:1])
	for _, l := range filter(w.licences, func(l *licence) bool { return l.home() == w.affected }) {
		w.askAndCheck(l, cheapEndpoints[:1])
	}

	w.affected = nil
	for _, p := range w.provinces {
		w.tryRemovedTokens(p)
	}
}

func (w *world) healAndWaitForAnswers() bool {
	w.heal()
	w.waitForModelAnswers(w.recent[0])
	return true
}

// drawNumber draws a number below n. It is uniform, whereas rapid's integers favour the ends of their
// range.
func (w *world) drawNumber(name string, n int) (v int) {
	for _, bit := range rapid.SliceOfN(rapid.Bool(), 16, 16).Draw(w.rapid, name) {
		v *= 2
		if bit {
			v++
		}
	}

	return v * n >> 16
}

func (w *world) chance(name string, percent int) bool { return w.drawNumber(name, 100) < percent }

func pick[T any](w *world, name string, from []T) T { return from[w.drawNumber(name, len(from))] }

// someProvince returns a province that is not in a compromised epoch.
func (w *world) someProvince() *province {
	if w.chance("favourite", 70) && w.favourite.pinned == 0 {
		return w.favourite
	}

	return pick(w, "province", filter(w.provinces, func(p *province) bool { return p.pinned == 0 }))
}

// someLicence returns a genuine licence that keep accepts, often a recent one, or nil.
func (w *world) someLicence(keep func(*licence) bool) *licence {
	all := filter(w.recent, func(l *licence) bool { return l.isEnrolled() && l.home().pinned == 0 && keep(l) })
	if len(all) == 0 {
		return nil
	}

	if w.chance("recent", 40) {
		return all[0]
	}

	return pick(w, "licence", all)
}

// focusOn makes l the licence about which all endpoints are asked next.
func (w *world) focusOn(l *licence) {
	w.recent = append([]*licence{l}, filter(w.recent, func(other *licence) bool { return other != l })...)
}

// focusOnProvince has all licences of p verified next, and touches the most recent one.
func (w *world) focusOnProvince(p *province) {
	w.affected = p
	if all := filter(w.recent, func(l *licence) bool { return l.home() == p }); len(all) > 0 {
		w.focusOn(all[0])
	}
}

// outcomes counts outcomes by table and row.
type outcomes struct {
	steps  int
	counts map[[3]string]int
}

func (t *outcomes) add(table, row, outcome string) {
	if t.counts == nil {
		t.counts = map[[3]string]int{}
	}

	t.counts[[3]string{table, row, outcome}]++
}

func (t *outcomes) String() string {
	var b strings.Builder
	var last [3]string
	for _, key := range slices.SortedFunc(maps.Keys(t.counts), func(x, y [3]string) int {
		return slices.Compare(x[:], y[:])
	}) {
		if key[0] != last[0] {
			fmt.Fprintf(&b, "\n%s", key[0])
		}

		if key[1] != last[1] {
			fmt.Fprintf(&b, "\n  %-40s", key[1])
		}

		fmt.Fprintf(&b, " %7d %s", t.counts[key], key[2])
		last = key
	}

	return b.String()
}
