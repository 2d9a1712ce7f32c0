package certs

import (
	"fmt"

	"github.com/emmansun/gmsm/smx509"
)

// CheckConformity returns the error of a strict parser for the certificate, if any. Use it for
// diagnostics only, because the result depends on the library version and on process settings.
func (c *Certificate) CheckConformity() error {
	if _, err := smx509.ParseCertificate(c.Raw); err != nil {
		return fmt.Errorf("non-conforming certificate: %w", err)
	}

	return nil
}
