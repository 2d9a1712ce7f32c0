package overview

import (
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust/phrase"
)

func both(t phrase.Text) api.Sentence { return i18n.Sentence(t.Format, t.Args...) }

// namesOf names up to three members, and counts the others.
func namesOf(members []*api.Member) api.Sentence {
	const named = 3
	names := members[0].Name
	for _, m := range members[1:min(len(members), named)] {
		names = api.Sentence{ZH: names.ZH + "、" + m.Name.ZH, EN: names.EN + ", " + m.Name.EN}
	}

	if len(members) > named {
		// the indexes select an entry that counts members
		return i18n.Sentence("%[1]s and %[2]d more", names, len(members)-named)
	}

	return names
}

// ambiguous returns a word with its own Chinese. The catalogue has one translation for each text,
// and uses these words in another sense.
func ambiguous(word api.Sentence) phrase.Text { return phrase.New("%s", word) }

// Who must act.
var (
	coordinator = ambiguous(api.Sentence{ZH: "国家协调方", EN: "the coordinator"})
	signers     = phrase.New("the signers of the national list")
	itsOperator = phrase.New("the member's operator")
	ownOperator = phrase.New("this node's operator")
)
