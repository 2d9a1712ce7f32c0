package demo

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust/phrase"
)

// usageRecordTimeout bounds the wait for usage records. They have usually arrived already.
const usageRecordTimeout = time.Minute

// playUsageRecords shows an authority where its first credential was verified.
func (s *story) playUsageRecords(ctx context.Context) error {
	s.printHeading("The issuer sees where its credential was used")
	home := s.members[0]
	cred := s.validCredentials[home]
	verdictsByProvince := map[string]string{}
	start := time.Now()
	err := s.retry(ctx, "the usage records at "+string(home.Code), usageRecordTimeout, func(ctx context.Context) error {
		response, err := home.counterClient(ctx).
			UsageRecords(home.mainIssuer.withSigner(ctx), home.mainIssuer.token, api.UsageRequest{
				Handle: hex.EncodeToString(cred.handle),
			})
		for _, u := range response.Uses {
			verdictsByProvince[string(u.Province)] = string(u.Result)
		}

		for _, verifier := range s.members[1:] {
			if err == nil && verdictsByProvince[string(verifier.Code)] == "" {
				err = fmt.Errorf("no usage record from %s", verifier.displayName)
			}
		}

		return err
	})
	if err != nil && (!errors.Is(err, context.DeadlineExceeded) || ctx.Err() != nil) {
		return err
	}

	for _, verifier := range s.members[1:] {
		s.addLine(StepLine{
			Step:     phrase.New("used in %s", verifier.displayName),
			From:     string(home.Code),
			At:       string(verifier.Code),
			Verdict:  verdictsByProvince[string(verifier.Code)],
			Expected: "valid",
			MS:       milliseconds(time.Since(start)),
		})
	}

	return nil
}
