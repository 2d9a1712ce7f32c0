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

// These sizes give roughly the largest page that fits into a request's budget.
const (
	hostilePathThousands = 22
	hostileImageBytes    = 4 << 20
)

// costlyPage builds documents whose page has a large image and the given number of paths, in
// thousands.
func costlyPage(thousands int) func() ofdtest.Files {
	return func() ofdtest.Files { return costly.Page(panicOnFatal{}, thousands, hostileImageBytes) }
}

// showPageAttacks builds attacks that ask for the first page and the fields of a document. A listed
// issuer signs the document, because a node shows only the documents of listed issuers.
func showPageAttacks(buildDocument func() ofdtest.Files) func(*hostileRun) attack {
	return func(h *hostileRun) attack {
		province := h.Provinces[sample.Code]
		issuer := province.AddAuthority(trusttest.AuthorityConfig{
			ID:       fmt.Sprint("drawn-", len(province.Lists)),
			Types:    []string{propertyTitleType},
			Operated: true,
		})
		province.NewAnchors[len(province.NewAnchors)-1].Formats = []string{ofd.Format}
		must(h.leader.PublishTrustList(h.ctx, province.NextList(nil).Raw))
		signatureValue := ofdtest.Value{
			Form:   ofdtest.FormMessage,
			Signer: ofdtest.Identity{Certificate: issuer.Certificate, Key: issuer.Key},
			Time:   now(),
		}
		file := buildDocument().Sign(panicOnFatal{}, ofdtest.SignOptions{Value: signatureValue}).Zip(panicOnFatal{})
		return attack{len(file), func(ctx context.Context) (string, error) {
			response, err := h.leader.ShowPage(ctx, "", verdict.Request{Credential: string(file)}, 1)
			switch {
			case err != nil:
				return "", err
			case len(response.Pages) == 0:
				return "", fmt.Errorf("the page was withheld: %v", response.Verdict.Reasons)
			case response.Pages[0].SVG == "":
				return response.Pages[0].Omitted[0].Code, nil
			}

			return fmt.Sprintf("drawn, %d MB", len(response.Pages[0].SVG)/1e6), nil
		}}
	}
}
