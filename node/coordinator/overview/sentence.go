package overview

import (
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/base/words"
	"github.com/hutong-project/hutong/node/coordinator/sentence"
)

var say = sentence.New

// quote returns a finished English message of the program with its translation.
func quote(message string) api.Sentence {
	return api.Sentence{ZH: words.ZH.Message(message), EN: message}
}

// namesOf names up to three members, and counts the others.
func namesOf(members []*api.Member) api.Sentence {
	const named = 3
	names := members[0].Name
	for _, m := range members[1:min(len(members), named)] {
		names = say("%s、%s", "%s, %s", names, m.Name)
	}
	if len(members) > named {
		return say("%s及另外 %d 个成员", "%s and %d more", names, len(members)-named)
	}
	return names
}

// Who must act.
var (
	coordinator = say("国家协调方", "the coordinator")
	signers     = say("国家清单的签署人", "the signers of the national list")
	itsOperator = say("该成员的运维人员", "the member's operator")
	ownOperator = say("本节点的运维人员", "this node's operator")
)
