package overview

import (
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust/phrase"
)

// A problemType is a kind of thing that can be wrong with a member. docs/reference/federation.md
// lists the kinds.
type problemType struct {
	kind               string
	level              api.Level
	label, title, text phrase.Text // title is shown after the names of the members
	responsibleParty   phrase.Text
	command            string // CODE stands for the member
}

// allProblems lists every problem. Within a level, a response reports them in this order.
var allProblems = []*problemType{
	problemEquivocation,
	problemRivalList,
	problemDiverged,
	problemCompromised,
	problemIncompatibleBuild,
	problemStale,
	problemTrustListExpired,
	problemTrustListShrunk,
	problemOlderNationalList,
	problemNewerNationalList,
	problemNoData,
	problemTrustListExpiring,
	problemHeartbeatOverdue,
	problemSuspended,
	problemNotReceiving,
	problemOldBuild,
}

// provenProblemsByKind maps each kind of evidence to the problem that it proves.
var provenProblemsByKind = map[string]*problemType{
	problemEquivocation.kind:    problemEquivocation,
	problemRivalList.kind:       problemRivalList,
	problemDiverged.kind:        problemDiverged,
	problemCompromised.kind:     problemCompromised,
	problemSuspended.kind:       problemSuspended,
	problemTrustListShrunk.kind: problemTrustListShrunk,
}

const (
	showMemberCommand = "hutong national status CODE --node URL"
	saveProofCommand  = "hutong status evidence --node URL --out FILE"
	doctorCommand     = "hutong doctor --config FILE"
	publishCommand    = "hutong province publish"
)

var problemEquivocation = &problemType{
	kind:             "equivocation",
	level:            api.LevelUrgent,
	responsibleParty: partyCoordinator,
	command:          saveProofCommand,
	label:            phrase.New("conflict"),
	title:            phrase.New("contradictory heads were signed"),
	text:             phrase.New("The member's credentials are indeterminate. Save the proof, find out whether keys were stolen or an old backup was restored, and start a new epoch."),
}

var problemRivalList = &problemType{
	kind:             "rival-list",
	level:            api.LevelUrgent,
	responsibleParty: partyCoordinator,
	command:          showMemberCommand,
	label:            phrase.New("rival list"),
	title:            phrase.New("a different national list with the same number is in force there"),
	text:             phrase.New("Either the national list has forked, or the member's head is false. Ask the member for that list."),
}

var problemDiverged = &problemType{
	kind:             "diverged",
	level:            api.LevelUrgent,
	responsibleParty: partyMemberOperator,
	command:          doctorCommand,
	label:            withTranslation(api.Sentence{ZH: "日志分叉", EN: "diverged"}),
	title:            phrase.New("the status log is not the one that the national list names"),
	text:             phrase.New("The member's credentials are indeterminate. It must restore a backup from before the fork."),
}

var problemCompromised = &problemType{
	kind:             "compromised",
	level:            api.LevelWarning,
	responsibleParty: partyCoordinator,
	command:          "hutong national admit --dir DIR --replace-keys REQUEST.json",
	label:            phrase.New("compromised"),
	title:            phrase.New("suspended because keys were stolen"),
	text:             phrase.New("None of the member's credentials is valid. Admit its new keys, start a new epoch and readmit it."),
}

var problemSuspended = &problemType{
	kind:             "suspended",
	level:            api.LevelNotice,
	responsibleParty: partyCoordinator,
	command:          "hutong national member CODE readmit",
	label:            phrase.New("suspended"),
	title:            phrase.New("suspended"),
	text:             phrase.New("None of the member's credentials is valid. Readmit it once the cause has been resolved."),
}

var problemIncompatibleBuild = &problemType{
	kind:             "unfit-build",
	level:            api.LevelUrgent,
	responsibleParty: partyMemberOperator,
	label:            phrase.New("build too old"),
	title:            phrase.New("a node or mirror cannot read the format version in force"),
	text:             phrase.New("Such a server gives no verdicts until it is upgraded."),
}

var problemOldBuild = &problemType{
	kind:             "old-build",
	level:            api.LevelNotice,
	responsibleParty: partyMemberOperator,
	label:            phrase.New("old or down"),
	title:            phrase.New("a node or mirror is not known to read the newest format version"),
	text:             phrase.New("It is outdated, is down or has not reported. Upgrade or start it before the national list puts that version in force."),
}

var problemStale = &problemType{
	kind:             "stale",
	level:            api.LevelUrgent,
	responsibleParty: partyMemberOperator,
	command:          doctorCommand,
	label:            phrase.New("stale"),
	title:            phrase.New("no new data is arriving"),
	text:             phrase.New("The member's credentials are indeterminate, and its new revocations are unknown. Its cluster has stopped, or the link to this node is broken."),
}

var problemNoData = &problemType{
	kind:             "no-data",
	level:            api.LevelWarning,
	responsibleParty: partyMemberOperator,
	command:          doctorCommand,
	label:            phrase.New("no data"),
	title:            phrase.New("no usable trust list and status log have arrived"),
	text:             phrase.New("The member's credentials are indeterminate. It must start its nodes and publish a trust list under its current keys."),
}

var problemNotReceiving = &problemType{
	kind:             "not-receiving",
	level:            api.LevelNotice,
	responsibleParty: partyMemberOperator,
	command:          doctorCommand,
	label:            phrase.New("data gaps"),
	title:            phrase.New("some other members' data is not arriving there"),
	text:             phrase.New("A node of the member has twice reported that it has no recent data of another member, whose credentials are therefore indeterminate at that node. The table of members shows whose data is missing."),
}

var problemOlderNationalList = &problemType{
	kind:             "older-list",
	level:            api.LevelWarning,
	responsibleParty: partyMemberOperator,
	command:          doctorCommand,
	label:            phrase.New("behind"),
	title:            phrase.New("the newest national list has not arrived"),
	text:             phrase.New("The member does not know about the latest suspensions, and may accept credentials that the others refuse. A list normally arrives within seconds; if it does not, contact the member."),
}

var problemNewerNationalList = &problemType{
	kind:             "newer-list",
	level:            api.LevelWarning,
	responsibleParty: partyCoordinator,
	command:          showMemberCommand,
	label:            phrase.New("ahead"),
	title:            phrase.New("a head names a national list that this node does not have"),
	text:             phrase.New("The member's credentials are indeterminate at this node. If the coordinator has not signed such a list, either the head is false or the coordinator's keys were stolen."),
}

// tasks.RenewalLevel determines the level of problemTrustListExpiring and problemTrustListExpired.
var problemTrustListExpiring = &problemType{
	kind:             "trust-list",
	responsibleParty: partyMemberOperator,
	command:          publishCommand,
	label:            phrase.New("list expiring"),
	title:            phrase.New("the trust list expires soon"),
	text:             phrase.New("Without a new trust list, the member's credentials become indeterminate everywhere."),
}

var problemTrustListExpired = &problemType{
	kind:             "trust-list-expired",
	responsibleParty: partyMemberOperator,
	command:          publishCommand,
	label:            phrase.New("list expired"),
	title:            phrase.New("the trust list has expired"),
	text:             phrase.New("The member's credentials are indeterminate everywhere until it publishes a new trust list."),
}

var problemHeartbeatOverdue = &problemType{
	kind:             "overdue",
	level:            api.LevelWarning,
	responsibleParty: partyMemberOperator,
	command:          showMemberCommand,
	label:            withTranslation(api.Sentence{ZH: "机关心跳超时", EN: "overdue"}),
	title:            phrase.New("issuer heartbeats are overdue"),
	text:             phrase.New("These authorities' credentials are indeterminate, because their revocations may be missing."),
}

var problemTrustListShrunk = &problemType{
	kind:             "shrunk",
	level:            api.LevelWarning,
	responsibleParty: partyCoordinator,
	command:          showMemberCommand,
	label:            phrase.New("list shrank"),
	title:            phrase.New("the trust list dropped earlier content"),
	text:             phrase.New("No honest node publishes such a list. Ask the member who signed it."),
}

// problemSuspiciousChange is the problem of a member with a recent warning about its changes.
// warningDueItems reports it.
var problemSuspiciousChange = &problemType{kind: "changes", level: api.LevelWarning, label: phrase.New("odd change")}
