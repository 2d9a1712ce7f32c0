package demo

import (
	"context"

	"github.com/hutong-project/hutong/trust/phrase"
)

// A chapter is a part of the story. The table format prints a line for each step of a chapter,
// whereas the short format prints only its summary.
type chapter struct {
	play    func(context.Context) error
	summary phrase.Text
}

func (s *story) chapters() []chapter {
	chapters := []chapter{
		{s.playFounding, phrase.New("Shanghai, Zhejiang and Guangdong join. Each runs three nodes.")},
		{s.playCrossProvince, phrase.New("Each province issues a credential. The other two find it valid.")},
		{s.playDocuments, phrase.New("A sealed licence is valid. If the name on its page is changed, it is not.")},
		{s.playRejections, phrase.New("Expired, forged and unauthorized credentials do not pass.")},
		{s.playRevocation, phrase.New("Each province revokes a credential. The other two reject it.")},
		{s.playSuspension, phrase.New("Zhejiang suspends a credential and reinstates it. The others follow.")},
		{s.playUsageRecords, phrase.New("Shanghai sees where its credential was used.")},
		{
			s.playCounterScenario,
			phrase.New("%s of Guangdong lets Shanghai take a copy. A revocation voids the copy.", holderName),
		},
	}
	// The app's chapter needs a store that speaks plain HTTP, and the mirror has no TLCP
	// certificate pair.
	if s.gm == nil {
		chapters = append(
			chapters,
			chapter{
				s.playLiveCodes,
				phrase.New("The clerk scans the live code on the holder's phone. It works only once."),
			},
			chapter{
				s.playMirror,
				phrase.New("A mirror in Pudong has no key, yet verifies like a node and sees revocations."),
			},
		)
	}

	chapters = append(
		chapters,
		chapter{s.playSealedPDF, phrase.New("A sealed PDF is valid once its issuer affirms it, until it is revoked.")},
		chapter{
			s.playLeaderFailure,
			phrase.New("Zhejiang's leader node is killed. The province's counters keep verifying."),
		},
		chapter{
			s.playIssuerWithdrawal,
			phrase.New("Guangdong withdraws an issuer. Only what it issued earlier stays valid."),
		},
	)
	if s.gm != nil {
		chapters = append(chapters, chapter{
			s.playAssessment,
			phrase.New("An assessor alters the settings, audit log and data. Each change is detected."),
		})
	}

	return chapters
}

// playChapters plays the chapters in order. A chapter's summary gets a tick only if every step had
// the expected result.
func (s *story) playChapters(ctx context.Context) error {
	if s.format == FormatShort {
		s.out.Printf("Three provinces run on this machine. All people and licences are fictitious.\n\n")
	}

	for _, c := range s.chapters() {
		previousFailures := len(s.failedLines)
		if err := c.play(ctx); err != nil {
			return err
		}

		s.printChapterSummary(c.summary, len(s.failedLines) == previousFailures)
	}

	return nil
}
