package enrol

import (
	"slices"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
)

// AllowSingleSigners lets the rows of a spreadsheet become single signers if they have no chain. A
// signer that would have one if the row of its CA had consent gets an Err instead, because a mark would
// escape that CA's revocations. rows and declined are the results of ReadSheet. The national list must
// have been imported.
func AllowSingleSigners(trustList *province.TrustList, rows, declined []*Row) {
	var cas []*certs.Certificate
	for _, r := range slices.Concat(rows, declined) {
		if r.Certificate != nil && r.Certificate.IsCA {
			cas = append(cas, r.Certificate)
		}
	}

	pool := trustList.CertPool(cas)
	for _, r := range rows {
		r.AllowSingle = true
		if r.Err != nil || r.Certificate.IsCA {
			continue
		}

		path, err := trustList.FindPathToRoot(pool, r.Certificate, nil)
		if err != nil {
			continue
		}

		if ca := findDeclinedCA(trustList, path, rows, declined); ca != nil {
			r.Err = trust.Refuse(trust.NotChained, "its CA %.40q in row %d has no consent; give it consent too",
				ca.Name, ca.Number)
		}
	}
}

// findDeclinedCA returns a declined row for an intermediate CA of path that would otherwise be missing,
// or nil.
func findDeclinedCA(trustList *province.TrustList, path []*certs.Certificate, rows, declined []*Row) *Row {
	for n := 1; n < len(path)-1; n++ {
		hasCA := func(r *Row) bool { return r.Certificate != nil && r.Certificate.Digest() == path[n].Digest() }
		i := slices.IndexFunc(declined, hasCA)
		if i >= 0 && !slices.ContainsFunc(rows, hasCA) && !trustList.HasCertificate(path[n]) {
			return declined[i]
		}
	}

	return nil
}
