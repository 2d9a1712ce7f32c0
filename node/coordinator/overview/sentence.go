package overview

import (
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/tasks"
	"github.com/hutong-project/hutong/trust/phrase"
)

func toSentence(t phrase.Text) api.Sentence { return i18n.Sentence(t.Format, t.Args...) }

// joinMemberNames names up to three members, and counts the others.
func joinMemberNames(members []*api.Member) api.Sentence {
	const maxNames = 3
	names := members[0].Name
	for _, m := range members[1:min(len(members), maxNames)] {
		names = api.Sentence{ZH: names.ZH + "、" + m.Name.ZH, EN: names.EN + ", " + m.Name.EN}
	}

	if len(members) > maxNames {
		// The argument indexes select the catalogue entry that counts members.
		return i18n.Sentence("%[1]s and %[2]d more", names, len(members)-maxNames)
	}

	return names
}

// withTranslation returns a word together with its own Chinese translation. The catalogue has only
// one translation for each text, and uses these words in a different sense.
func withTranslation(word api.Sentence) phrase.Text { return phrase.New("%s", word) }

// The parties that may have to act.
var (
	partyCoordinator    = withTranslation(api.Sentence{ZH: "国家协调方", EN: "the coordinator"})
	partySigners        = phrase.New(tasks.WhoNationalSigners)
	partyMemberOperator = phrase.New("the member's operator")
	partyLocalOperator  = phrase.New(tasks.WhoOperator)
)
