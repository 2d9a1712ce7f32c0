package offline

import "github.com/hutong-project/hutong/trust"

// Sample gives the examples the export of the tests.
func Sample() (file []byte, pin trust.Digest, good, revoked string) {
	return shared.file(nil), shared.pin, shared.good, shared.revoked
}
