package demo

import (
	"context"

	"github.com/hutong-project/hutong/trust/phrase"
)

// A chapter is a part of the story. The table has a line for each of its steps. The short story has
// only its moral.
type chapter struct {
	play  func(context.Context) error
	moral phrase.Text
}

func (s *story) chapters() []chapter {
	all := []chapter{
		{s.found, phrase.New("Shanghai, Zhejiang and Guangdong join. Each runs three nodes.")},
		{s.judgedEverywhere, phrase.New("Each province issues a credential. The other two find it valid.")},
		{s.documents, phrase.New("A sealed licence is valid. With another name on its page, it is not.")},
		{s.rejected, phrase.New("An expired, a forged and an unauthorized credential do not pass.")},
		{s.revoked, phrase.New("Each province revokes a credential. The other two reject it.")},
		{s.suspendedAndReinstated, phrase.New("Zhejiang suspends a credential and reinstates it. The others follow.")},
		{s.used, phrase.New("Shanghai sees where its credential was used.")},
		{s.visited, phrase.New("%s of Guangdong lets Shanghai take a copy. A revocation ends the copy.", holder)},
	}
	if s.gm == nil { // the app's part needs a store that speaks plain HTTP, and the mirror has no TLCP pair
		all = append(all,
			chapter{s.scanned, phrase.New("The clerk scans the live code on the holder's phone. It works only once.")},
			chapter{
				s.mirrored,
				phrase.New("A mirror in Pudong has no key. It judges like a node and learns revocations."),
			},
		)
	}

	all = append(all,
		chapter{s.applied, phrase.New("A sealed PDF is valid once its issuer affirms it, and until it is revoked.")},
		chapter{s.leaderKilled, phrase.New("The leading node of Zhejiang is killed. Its counters go on verifying.")},
		chapter{
			s.issuerWithdrawn,
			phrase.New("Guangdong withdraws an issuer. Only what it issued before stays valid."),
		},
	)
	if s.gm != nil {
		all = append(all, chapter{
			s.inspected,
			phrase.New("An assessor tampers with settings, audit log and data. Each change is noticed."),
		})
	}

	return all
}

// tell plays the chapters. A moral gets a tick only if every step of its chapter had the expected
// result.
func (s *story) tell(ctx context.Context) error {
	if s.form == Short {
		s.out.Printf("Three provinces run on this machine. All people and licences are invented.\n\n")
	}

	for _, c := range s.chapters() {
		before := len(s.wrongs)
		if err := c.play(ctx); err != nil {
			return err
		}

		s.conclude(c.moral, len(s.wrongs) == before)
	}

	return nil
}
