package national

import (
	"errors"
	"fmt"

	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/admin/enrol"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/crypto/certs"
)

// singleSignersInSheet returns the certificates of a province's spreadsheet of anchors that have
// consent and no chain to a root of the draft. It fails at the first row that cannot be admitted.
//
// A signer with a chain is left out, because as a root it would escape its CA's revocations.
func singleSignersInSheet(
	file []byte,
	coord *coordinator.Coordinator,
	notices i18n.Printer,
) ([]*certs.Certificate, error) {
	rows, _, err := enrol.ReadSheet(file)
	if err != nil {
		return nil, err
	}

	if len(rows) == 0 {
		return nil, errors.New("no row has consent; enter yes in the consent column of each row that you want to import")
	}

	var caCerts []*certs.Certificate
	for _, r := range rows {
		if r.Err != nil {
			return nil, fmt.Errorf("row %d %.40q: %w", r.Number, r.Name, r.Err)
		}

		if r.Certificate.IsCA {
			caCerts = append(caCerts, r.Certificate)
		}
	}

	draftList, err := coord.DraftList(cli.Now())
	if err != nil {
		return nil, err
	}

	pool := certs.NewPool(draftList.Roots, caCerts)
	options := certs.PathOptions{FirstIsCertificateIssuer: true}
	var signers []*certs.Certificate
	for _, r := range rows {
		if _, err := pool.FindPath(r.Certificate, options, budget.New(budget.Second, nil)); err == nil {
			continue
		}

		if r.Certificate.IsCA {
			return nil, fmt.Errorf("row %d %.40q is a CA, but --single admits only signers; remove its consent",
				r.Number, r.Name)
		}

		if _, err := coordinator.ReadSingleSigner(r.Certificate.Raw); err != nil {
			return nil, fmt.Errorf("row %d %.40q: %w", r.Number, r.Name, err)
		}

		signers = append(signers, r.Certificate)
	}

	if chainedCount := len(rows) - len(signers); chainedCount > 0 {
		notices.Printf("rows skipped because they already chain to a root: %d\n", chainedCount)
	}

	return signers, nil
}
