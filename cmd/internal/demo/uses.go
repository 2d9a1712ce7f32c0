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

// recordsWithin bounds the wait for records of use. They have usually arrived already.
const recordsWithin = time.Minute

// used shows an authority where its first credential was verified.
func (s *story) used(ctx context.Context) error {
	s.heading("The issuer sees where its credential was used")
	m := s.members[0]
	p := s.valid[m]
	verdicts := map[string]string{} // by province
	start := time.Now()
	err := s.retry(ctx, "the records of use at "+string(m.Code), recordsWithin, func(ctx context.Context) error {
		uses, err := m.counter(ctx).Uses(m.authority.signing(ctx), m.authority.token, api.UsesRequest{
			Handle: hex.EncodeToString(p.handle),
		})
		for _, u := range uses.Uses {
			verdicts[string(u.Province)] = string(u.Result)
		}

		for _, at := range s.members[1:] {
			if err == nil && verdicts[string(at.Code)] == "" {
				err = fmt.Errorf("no record from %s", at.short)
			}
		}

		return err
	})
	if err != nil && (!errors.Is(err, context.DeadlineExceeded) || ctx.Err() != nil) {
		return err
	}

	for _, at := range s.members[1:] {
		s.add(Line{
			Step:     phrase.New("used in %s", at.short),
			From:     string(m.Code),
			At:       string(at.Code),
			Verdict:  verdicts[string(at.Code)],
			Expected: "valid",
			MS:       ms(time.Since(start)),
		})
	}

	return nil
}
