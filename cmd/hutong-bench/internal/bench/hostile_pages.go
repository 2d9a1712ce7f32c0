package bench

import (
	"context"
	"fmt"

	"github.com/hutong-project/hutong/node/testbed/sample"
	"github.com/hutong-project/hutong/trust/credential/ofd"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/trusttest/costly"
	"github.com/hutong-project/hutong/trust/verdict"
)

// The largest page that fits into a request's budget, about.
const (
	hostilePaths = 22      // thousands
	hostileImage = 4 << 20 // bytes
)

// showing builds attacks that ask for a page with so many thousand paths. A node draws only what a
// listed issuer signed, so building one lists an issuer.
func showing(thousands int) func(*hostileRun) attack {
	return func(h *hostileRun) attack {
		p := h.Provinces[sample.Code]
		a := p.AddAuthority(trusttest.Grant{
			ID:       fmt.Sprint("drawn-", len(p.Lists)),
			Types:    []string{titleType},
			Operated: true,
		})
		p.NewAnchors[len(p.NewAnchors)-1].Formats = []string{ofd.Format}
		must(h.leader.PublishList(h.ctx, p.NextList(nil).Raw))
		by := ofdtest.Value{
			Form:   ofdtest.Message,
			Signer: ofdtest.Holder{Certificate: a.Certificate, Key: a.Key},
			Time:   now(),
		}
		file := costly.Page(
			panicOnFatal{},
			thousands,
			hostileImage,
		).Sign(panicOnFatal{}, ofdtest.Signing{Value: by}).Zip(panicOnFatal{})
		return attack{len(file), func(ctx context.Context) (string, error) {
			shown, err := h.leader.ShowPage(ctx, "", verdict.Request{Credential: string(file)}, 1)
			switch {
			case err != nil:
				return "", err
			case len(shown.Pages) == 0:
				return "", fmt.Errorf("the page was withheld: %v", shown.Verdict.Reasons)
			case shown.Pages[0].SVG == "":
				return shown.Pages[0].Omitted[0].Code, nil
			}

			return fmt.Sprintf("drawn, %d MB", len(shown.Pages[0].SVG)/1e6), nil
		}}
	}
}
