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

// costlyPage builds documents whose page has a large image and so many thousands of paths.
func costlyPage(thousands int) func() ofdtest.Files {
	return func() ofdtest.Files { return costly.Page(panicOnFatal{}, thousands, hostileImage) }
}

// showing builds attacks that ask for the first page and the fields of a document. A listed issuer
// signs the document, because a node shows no other.
func showing(document func() ofdtest.Files) func(*hostileRun) attack {
	return func(h *hostileRun) attack {
		p := h.Provinces[sample.Code]
		a := p.AddAuthority(trusttest.AuthorityConfig{
			ID:       fmt.Sprint("drawn-", len(p.Lists)),
			Types:    []string{titleType},
			Operated: true,
		})
		p.NewAnchors[len(p.NewAnchors)-1].Formats = []string{ofd.Format}
		must(h.leader.PublishList(h.ctx, p.NextList(nil).Raw))
		by := ofdtest.Value{
			Form:   ofdtest.FormMessage,
			Signer: ofdtest.Identity{Certificate: a.Certificate, Key: a.Key},
			Time:   now(),
		}
		file := document().Sign(panicOnFatal{}, ofdtest.SignOptions{Value: by}).Zip(panicOnFatal{})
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
