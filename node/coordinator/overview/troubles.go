package overview

import "github.com/hutong-project/hutong/node/api"

// A trouble is a kind of thing that can be wrong with a member. docs/coordinate/status.md lists the kinds.
type trouble struct {
	kind              string
	level             api.Level
	word, title, text api.Sentence // title follows the names of the members
	who               api.Sentence
	command           string // CODE stands for the member
}

// troubles has all of them. Within a level, this is their order in a response.
var troubles = []*trouble{
	equivocation, rivalList, diverged, compromised, unfitBuild, stale, listExpired, shrunk, olderList, newerList, noData, listEnding, silent,
	suspended, ending, oldBuild,
}

// proven has the troubles that follow from evidence, by its kind.
var proven = map[string]*trouble{
	equivocation.kind: equivocation, rivalList.kind: rivalList, diverged.kind: diverged, compromised.kind: compromised,
	suspended.kind: suspended, shrunk.kind: shrunk,
}

const (
	showMember  = "hutong national status CODE --node URL"
	saveProof   = "hutong federation evidence --node URL --out FILE"
	newSession  = "hutong national new-session --dir DIR CODE --node URL"
	runDoctor   = "hutong doctor --config FILE"
	signOwnList = "hutong province list sign --dir DIR --key FILE"
)

var equivocation = &trouble{
	kind: "equivocation", level: api.LevelUrgent, who: coordinator, command: saveProof,
	word: say("声明矛盾", "conflict"), title: say("签署了互相矛盾的声明", "contradictory heads were signed"),
	text: say("其证照“无法判定”。请保存证据，查明是密钥被盗还是恢复了旧备份，然后开始新的编号会话。",
		"Its credentials are indeterminate. Save the proof, find out whether keys were stolen or an old backup was restored, and start a new numbering session."),
}

var rivalList = &trouble{
	kind: "rival-list", level: api.LevelUrgent, who: coordinator, command: showMember,
	word: say("另一份清单", "rival list"), title: say("持有另一份同号的国家清单", "another national list with the same number is in force there"),
	text: say("要么国家清单出现了分叉，要么该成员的声明不实。请向其索取该清单。", "Either the national list has forked, or the member's head is false. Ask the member for that list."),
}

var diverged = &trouble{
	kind: "diverged", level: api.LevelUrgent, who: coordinator, command: newSession,
	word: say("日志分叉", "diverged"), title: say("状态日志与国家清单指定的不同", "the status log is not the one that the national list names"),
	text: say("其证照在本节点“无法判定”。请从该成员现有的日志开始新的编号会话。", "Its credentials are indeterminate here. Start a numbering session from a log that the member has."),
}

var compromised = &trouble{
	kind: "compromised", level: api.LevelWarning, who: coordinator, command: "hutong national admit --dir DIR --replace-keys REQUEST.json",
	word: say("密钥被盗", "compromised"), title: say("密钥被盗，已暂停", "suspended because keys were stolen"),
	text: say("其证照均不会被判为有效。请接纳该成员的新密钥，开始新的编号会话并恢复其接入。",
		"None of its credentials is valid. Admit its new keys, start a new numbering session and readmit it."),
}

var suspended = &trouble{
	kind: "suspended", level: api.LevelNotice, who: coordinator, command: "hutong national readmit --dir DIR CODE",
	word: say("已暂停", "suspended"), title: say("已暂停", "suspended"),
	text: say("其证照均不会被判为有效。原因消除后，请恢复其接入。", "None of its credentials is valid. Readmit it when the cause is removed."),
}

var unfitBuild = &trouble{
	kind: "unfit-build", level: api.LevelUrgent, who: itsOperator,
	word: say("版本过旧", "unfit build"), title: say("有节点读不了现行的格式版本", "a node cannot read the format version in force"),
	text: say("这样的节点不能核验，必须升级。", "Such a node gives no verdicts until it is upgraded."),
}

var oldBuild = &trouble{
	kind: "old-build", level: api.LevelNotice, who: itsOperator,
	word: say("版本较旧", "older build"), title: say("有节点读不了最新的格式版本", "a node cannot read the newest format version"),
	text: say("请在国家清单启用该版本之前升级。", "Upgrade it before the national list puts that version in force."),
}

var stale = &trouble{
	kind: "stale", level: api.LevelUrgent, who: itsOperator, command: runDoctor,
	word: say("数据滞后", "stale"), title: say("收不到新数据", "no new data arrives"),
	text: say("其证照“无法判定”，新的吊销也传不过来。可能是其集群停止，或与本节点之间的链路中断。",
		"Its credentials are indeterminate, and its new revocations are unknown. Its cluster has stopped, or the link to this node is broken."),
}

var noData = &trouble{
	kind: "no-data", level: api.LevelWarning, who: itsOperator, command: runDoctor,
	word: say("没有数据", "no data"), title: say("没有可用的信任清单和状态日志", "no usable trust list and status log have arrived"),
	text: say("其证照“无法判定”。该成员须启动节点，并用现行密钥发布信任清单。", "Its credentials are indeterminate. It must start its nodes, and publish a trust list under its present keys."),
}

var olderList = &trouble{
	kind: "older-list", level: api.LevelWarning, who: itsOperator, command: runDoctor,
	word: say("清单落后", "behind"), title: say("尚未持有最新的国家清单", "the newest national list has not arrived"),
	text: say("它不知道最新的暂停决定，可能接受别处已拒绝的证照。清单通常几秒内送达，否则请联系该成员。",
		"It does not know the latest suspensions, and may accept what the others refuse. A list normally arrives within seconds; otherwise call the member."),
}

var newerList = &trouble{
	kind: "newer-list", level: api.LevelWarning, who: coordinator, command: showMember,
	word: say("清单超前", "ahead"), title: say("声称持有本节点没有的国家清单", "a head names a national list that this node lacks"),
	text: say("其证照在本节点“无法判定”。如果协调方没有签署过该清单，则其声明不实，或协调方的密钥已被盗。",
		"Its credentials are indeterminate here. If the coordinator has signed no such list, the head is false or the coordinator's keys were stolen."),
}

// The level of listEnding and listExpired is that of renewal.
var listEnding = &trouble{
	kind: "trust-list", who: itsOperator, command: signOwnList,
	word: say("清单将到期", "list ends"), title: say("信任清单即将到期", "the trust list expires soon"),
	text: say("到期不换，其证照在全国都会“无法判定”。", "Without a new one, its credentials become indeterminate everywhere."),
}

var listExpired = &trouble{
	kind: "trust-list-expired", who: itsOperator, command: signOwnList,
	word: say("清单已到期", "list expired"), title: say("信任清单已到期", "the trust list has expired"),
	text: say("发布新的信任清单之前，其证照在全国都“无法判定”。", "Its credentials are indeterminate everywhere until it publishes a new one."),
}

var silent = &trouble{
	kind: "silent", level: api.LevelWarning, who: itsOperator, command: showMember,
	word: say("机关停报", "silent"), title: say("有签发机关停止报送", "authorities owe a sign of life"),
	text: say("这些机关的证照“无法判定”，因为其吊销可能没有报送。", "Their credentials are indeterminate, because their revocations may be missing."),
}

var ending = &trouble{
	kind: "certificates", level: api.LevelNotice, who: itsOperator, command: showMember,
	word: say("证书将到期", "certificates"), title: say("有签发机关的证书即将或刚刚到期", "certificates of authorities expire soon or have just expired"),
	text: say("证书到期后，该机关不能签发新证照。", "An authority cannot issue after its certificate has expired."),
}

var shrunk = &trouble{
	kind: "shrunk", level: api.LevelWarning, who: coordinator, command: showMember,
	word: say("清单缩减", "list shrank"), title: say("信任清单删去了原有内容", "the trust list dropped earlier content"),
	text: say("正常的节点不会发布这样的清单。请向该成员查明是谁签署的。", "No honest node publishes such a list. Ask the member who signed it."),
}

// suspect is the trouble of a member with a recent warning about its changes. warningsDue reports it.
var suspect = &trouble{kind: "changes", level: api.LevelWarning, word: say("变更可疑", "odd change")}
