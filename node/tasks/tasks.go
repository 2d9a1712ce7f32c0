// Package tasks decides what a province's operator and its authorities' officers have to do. The
// console and `hutong doctor` only display the result, and TestAlertRulesMatchTasks keeps the alert
// rules in step. The coordinator's renewals are decided here too; package overview adds what it finds
// by comparing the members.
//
// Tasks are derived from the current state and never stored, so a task disappears once it is done.
// Whatever cannot be determined becomes a task of the kind "unknown".
//
// ForNode is a pure function of what a node or mirror tells anybody, so `hutong doctor` can also
// apply it without a token. Feature applies it to every member of the cluster, and adds the tasks
// about authorities, which need the trust list and the usage records.
package tasks

import (
	"cmp"
	"math"
	"slices"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
)

// A Level is the urgency of a task.
type Level string

// The levels.
const (
	LevelProblem Level = "problem" // act now
	LevelWarning Level = "warning" // act on the next working day
	LevelRoutine Level = "routine" // act during the weekly review
)

// levels and apiLevels correspond by position, most urgent first.
var (
	levels    = []Level{LevelProblem, LevelWarning, LevelRoutine}
	apiLevels = []api.Level{api.LevelUrgent, api.LevelWarning, api.LevelNotice}
)

// levelOf treats a level that it does not know as a problem.
func levelOf(level api.Level) Level { return levels[max(0, slices.Index(apiLevels, level))] }

func (l Level) rank() int { return max(0, slices.Index(levels, l)) }

func levelForUrgency(urgent bool) Level {
	if urgent {
		return LevelProblem
	}

	return LevelWarning
}

// The people who can act.
const (
	WhoOperator        = "this node's operator"
	WhoAdministrator   = "the administrator of the machine or network"
	WhoListSigners     = "the holders of this province's list keys"
	WhoCoordinator     = "the national coordinator"
	WhoNationalSigners = "the signers of the national list"
	WhoAuthority       = "the issuing authority"
)

// A Task is one thing that somebody has to do. Its texts are English; see package i18n.
type Task struct {
	Level   Level  `json:"level"`
	Check   string `json:"check"` // a stable name, for scripts
	Symptom string `json:"symptom"`
	// Consequence says what happens if nobody acts. It is empty if Symptom or Remedy says so.
	Consequence string `json:"consequence,omitzero"`
	// Until is the deadline, which may have passed. Without one, Level says when to act.
	Until  trust.Time `json:"until,omitzero"`
	Who    string     `json:"who"`
	Remedy string     `json:"remedy"` // commands in it are enclosed in backticks
	// Command has the commands that complete the task, one per line. Words in capitals are
	// placeholders. It is empty if the right command depends on a diagnosis.
	Command  string         `json:"command,omitzero"`
	Province trust.Province `json:"province,omitzero"` // whose data the task concerns
	// At lists the nodes that have the task, if several were examined.
	At []string `json:"at,omitzero"`
}

// Sort puts the most urgent tasks first.
func Sort(tasks []Task) {
	slices.SortStableFunc(tasks, func(a, b Task) int {
		return cmp.Or(
			cmp.Compare(a.Level.rank(), b.Level.rank()),
			cmp.Compare(cmp.Or(a.Until, math.MaxInt64), cmp.Or(b.Until, math.MaxInt64)),
		)
	})
}

// Merge adds the tasks of one node to those of other nodes, and names the node in Task.At. A task
// that several nodes share appears once.
func Merge(merged []Task, node string, tasks []Task) []Task {
	for _, task := range tasks {
		index := slices.IndexFunc(merged, task.isSameAs)
		if index < 0 {
			index = len(merged)
			merged = append(merged, task)
		}

		if !slices.Contains(merged[index].At, node) {
			merged[index].At = append(merged[index].At, node)
		}
	}

	return merged
}

func (t Task) isSameAs(other Task) bool {
	hasSameCause := t.Check == other.Check && t.Symptom == other.Symptom
	hasSameUrgency := t.Level == other.Level && t.Until == other.Until
	return hasSameCause && hasSameUrgency
}

// FromAction returns the task that a node has sent as an action.
func FromAction(action api.DueAction) Task {
	return Task{
		Level:       levelOf(action.Level),
		Check:       action.Kind,
		Symptom:     action.Title.EN,
		Consequence: action.Consequence.EN,
		Until:       action.Until,
		Who:         action.Who.EN,
		Remedy:      action.Text.EN,
		Command:     action.Command,
	}
}

// toActions sorts tasks and translates them. The result is never nil.
func toActions(tasks []Task) []api.DueAction {
	Sort(tasks)
	actions := []api.DueAction{}
	for _, task := range tasks {
		action := api.DueAction{
			Kind:        task.Check,
			Level:       apiLevels[task.Level.rank()],
			Title:       translate(task.Symptom),
			Consequence: translate(task.Consequence),
			Text:        translate(task.Remedy),
			Who:         translate(task.Who),
			Command:     task.Command,
			Until:       task.Until,
			Nodes:       task.At,
		}
		if task.Province != "" {
			action.Members = []trust.Province{task.Province}
		}

		actions = append(actions, action)
	}

	return actions
}

func translate(text string) api.Sentence { return i18n.Sentence("%s", phrase.Message(text)) }

type advice struct{ who, remedy string }

// A report collects tasks.
type report struct {
	tasks    []Task
	isPublic bool // the reader has no token, and must not learn whose licences were turned away
}

// addTask returns the new task, which the caller may complete before it adds another.
func (r *report) addTask(level Level, check, symptom string, a advice) *Task {
	r.tasks = append(r.tasks, Task{
		Level:       level,
		Check:       check,
		Symptom:     symptom,
		Consequence: consequences[check],
		Who:         a.who,
		Remedy:      a.remedy,
	})
	return &r.tasks[len(r.tasks)-1]
}

const kindUnknown = "unknown"

// Unknown returns the task that stands for tasks which could not be determined.
func Unknown(symptom string) Task {
	return Task{
		Level:       LevelWarning,
		Check:       kindUnknown,
		Symptom:     symptom,
		Consequence: consequences[kindUnknown],
		Who:         WhoOperator,
		Remedy:      "Make sure that every node is running and has been upgraded. `hutong doctor` examines each node.",
	}
}
