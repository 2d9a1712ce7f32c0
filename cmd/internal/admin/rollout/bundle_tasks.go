package rollout

import (
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/admin/remedy"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/tasks"
)

// BundleTasks returns the findings of `hutong doctor` about the bundles of the key directory dir and of
// the nodes that have reported states. They are only warnings, because an operator waits for the
// problems of one machine to disappear before installing the bundle of the next.
func BundleTasks(dir string, states []api.NodeState) (found []tasks.Task) {
	addTask := func(symptom, advice string) {
		found = append(found, tasks.Task{
			Level:   tasks.LevelWarning,
			Check:   "bundle",
			Symptom: symptom,
			Who:     tasks.WhoOperator,
			Remedy:  advice,
		})
	}

	c, err := loadAndCompareBundles(dir, states)
	if err != nil {
		addTask(fmt.Sprintf("the bundles cannot be compared with the key directory: %s", remedy.Explain(err)),
			"Fix the problem, and run `hutong province pack`.")
		return found
	}

	if !c.mayWrite() {
		addTask(fmt.Sprintf("another copy of the key directory has made the bundle of %s", joinNames(c.FromOtherCopy)),
			"Use that copy. If it is lost, see \"Only an old copy is left\" in docs/reference/backup.md.")
		return found
	}

	if names := slices.Concat(c.NotWritten, c.NotInstalled); len(names) > 0 {
		addTask(fmt.Sprintf("the newest bundle is not running on %s", joinNames(names)),
			"Run `hutong province publish`, which writes any missing bundle. Then install the bundles and restart the nodes, one machine at a time (docs/operate/routine.md).")
	}

	if len(c.Stale) > 0 {
		addTask(fmt.Sprintf("the draft changes the bundle of %s", joinNames(c.Stale)),
			"Run `hutong province pack`, and install the bundles.")
	}

	if len(c.Unreported) > 0 {
		addTask(fmt.Sprintf("cannot tell which bundle runs on %s", joinNames(c.Unreported)),
			"Run `hutong province pack`, and install the bundles.")
	}

	return found
}

func loadAndCompareBundles(dir string, states []api.NodeState) (*BundleComparison, error) {
	p, err := province.Load(dir)
	if err != nil {
		return nil, err
	}

	if p.NationalList == nil { // there are no bundles before the province has joined
		return new(BundleComparison), nil
	}

	return CompareBundles(p, states)
}
