package overview

import (
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust/phrase"
)

// A problem is a kind of thing that can be wrong with a member. docs/coordinate/routine.md lists
// the kinds.
type problem struct {
	kind              string
	level             api.Level
	word, title, text phrase.Text // title follows the names of the members
	who               phrase.Text
	command           string // CODE stands for the member
}

// problems has all of them. Within a level, this is their order in a response.
var problems = []*problem{
	equivocation, rivalList, diverged, compromised, unfitBuild, stale, listExpired, shrunk, olderList, newerList,
	noData, listEnding, overdue, suspended, ending, oldBuild,
}

// proven has the problems that follow from evidence, by its kind.
var proven = map[string]*problem{
	equivocation.kind: equivocation,
	rivalList.kind:    rivalList,
	diverged.kind:     diverged,
	compromised.kind:  compromised,
	suspended.kind:    suspended,
	shrunk.kind:       shrunk,
}

const (
	showMember  = "hutong national status CODE --node URL"
	saveProof   = "hutong status evidence --node URL --out FILE"
	runDoctor   = "hutong doctor --config FILE"
	signOwnList = "hutong province publish"
)

var equivocation = &problem{
	kind:    "equivocation",
	level:   api.LevelUrgent,
	who:     coordinator,
	command: saveProof,
	word:    phrase.New("conflict"),
	title:   phrase.New("contradictory heads were signed"),
	text: phrase.New(
		"Its credentials are indeterminate. Save the proof, find out whether keys were stolen or an old backup was restored, and start a new epoch.",
	),
}

var rivalList = &problem{
	kind:    "rival-list",
	level:   api.LevelUrgent,
	who:     coordinator,
	command: showMember,
	word:    phrase.New("rival list"),
	title:   phrase.New("another national list with the same number is in force there"),
	text: phrase.New(
		"Either the national list has forked, or the member's head is false. Ask the member for that list.",
	),
}

var diverged = &problem{
	kind:    "diverged",
	level:   api.LevelUrgent,
	who:     itsOperator,
	command: runDoctor,
	word:    ambiguous(api.Sentence{ZH: "日志分叉", EN: "diverged"}),
	title:   phrase.New("the status log is not the one that the national list names"),
	text:    phrase.New("Its credentials are indeterminate. It must restore a backup from before the fork."),
}

var compromised = &problem{
	kind:    "compromised",
	level:   api.LevelWarning,
	who:     coordinator,
	command: "hutong national admit --dir DIR --replace-keys REQUEST.json",
	word:    phrase.New("compromised"),
	title:   phrase.New("suspended because keys were stolen"),
	text:    phrase.New("None of its credentials is valid. Admit its new keys, start a new epoch and readmit it."),
}

var suspended = &problem{
	kind:    "suspended",
	level:   api.LevelNotice,
	who:     coordinator,
	command: "hutong national member CODE readmit",
	word:    phrase.New("suspended"),
	title:   phrase.New("suspended"),
	text:    phrase.New("None of its credentials is valid. Readmit it when the cause is removed."),
}

var unfitBuild = &problem{
	kind:  "unfit-build",
	level: api.LevelUrgent,
	who:   itsOperator,
	word:  phrase.New("unfit build"),
	title: phrase.New("a node or mirror cannot read the format version in force"),
	text:  phrase.New("Such a server gives no verdicts until it is upgraded."),
}

var oldBuild = &problem{
	kind:  "old-build",
	level: api.LevelNotice,
	who:   itsOperator,
	word:  phrase.New("older build"),
	title: phrase.New("a node or mirror cannot read the newest format version"),
	text:  phrase.New("Upgrade it before the national list puts that version in force."),
}

var stale = &problem{
	kind:    "stale",
	level:   api.LevelUrgent,
	who:     itsOperator,
	command: runDoctor,
	word:    phrase.New("stale"),
	title:   phrase.New("no new data arrives"),
	text: phrase.New(
		"Its credentials are indeterminate, and its new revocations are unknown. Its cluster has stopped, or the link to this node is broken.",
	),
}

var noData = &problem{
	kind:    "no-data",
	level:   api.LevelWarning,
	who:     itsOperator,
	command: runDoctor,
	word:    phrase.New("no data"),
	title:   phrase.New("no usable trust list and status log have arrived"),
	text: phrase.New(
		"Its credentials are indeterminate. It must start its nodes, and publish a trust list under its present keys.",
	),
}

var olderList = &problem{
	kind:    "older-list",
	level:   api.LevelWarning,
	who:     itsOperator,
	command: runDoctor,
	word:    phrase.New("behind"),
	title:   phrase.New("the newest national list has not arrived"),
	text: phrase.New(
		"It does not know the latest suspensions, and may accept what the others refuse. A list normally arrives within seconds; otherwise call the member.",
	),
}

var newerList = &problem{
	kind:    "newer-list",
	level:   api.LevelWarning,
	who:     coordinator,
	command: showMember,
	word:    phrase.New("ahead"),
	title:   phrase.New("a head names a national list that this node lacks"),
	text: phrase.New(
		"Its credentials are indeterminate here. If the coordinator has signed no such list, the head is false or the coordinator's keys were stolen.",
	),
}

// The level of listEnding and listExpired is that of renewal.
var listEnding = &problem{
	kind:    "trust-list",
	who:     itsOperator,
	command: signOwnList,
	word:    phrase.New("list ends"),
	title:   phrase.New("the trust list expires soon"),
	text:    phrase.New("Without a new one, its credentials become indeterminate everywhere."),
}

var listExpired = &problem{
	kind:    "trust-list-expired",
	who:     itsOperator,
	command: signOwnList,
	word:    phrase.New("list expired"),
	title:   phrase.New("the trust list has expired"),
	text:    phrase.New("Its credentials are indeterminate everywhere until it publishes a new one."),
}

var overdue = &problem{
	kind:    "overdue",
	level:   api.LevelWarning,
	who:     itsOperator,
	command: showMember,
	word:    ambiguous(api.Sentence{ZH: "机关心跳超时", EN: "overdue"}),
	title:   phrase.New("issuer heartbeats are overdue"),
	text:    phrase.New("Their credentials are indeterminate, because their revocations may be missing."),
}

var ending = &problem{
	kind:    "certificates",
	level:   api.LevelNotice,
	who:     itsOperator,
	command: showMember,
	word:    phrase.New("certificates"),
	title:   phrase.New("certificates of authorities expire soon or have just expired"),
	text:    phrase.New("An authority cannot issue after its certificate has expired."),
}

var shrunk = &problem{
	kind:    "shrunk",
	level:   api.LevelWarning,
	who:     coordinator,
	command: showMember,
	word:    phrase.New("list shrank"),
	title:   phrase.New("the trust list dropped earlier content"),
	text:    phrase.New("No honest node publishes such a list. Ask the member who signed it."),
}

// suspect is the problem of a member with a recent warning about its changes. warningsDue reports it.
var suspect = &problem{kind: "changes", level: api.LevelWarning, word: phrase.New("odd change")}
