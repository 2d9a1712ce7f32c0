package issuer

import (
	"crypto/rand"
	"encoding/pem"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/authority"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/trust/crypto/certs"
)

func issuerRequestCertificate() *cobra.Command {
	c := cli.Command("request-certificate --dir DIR --out FILE", cobra.NoArgs, "Write a PKCS #10 request of the credential key, for a licensed CA")
	dir := cli.RequiredFlag(c, "dir", "the authority's key directory")
	out := cli.RequiredFlag(c, "out", "file of the request")
	return cli.Does(c, func([]string) error {
		if keydir.Exists(*out) { // it may be a key
			return fmt.Errorf("%s exists already", *out)
		}
		guard, err := cli.ReadGuard(c)
		if err != nil {
			return err
		}
		a, err := authority.Load(*dir, guard)
		if err != nil {
			return err
		}
		key, err := a.SigningKey()
		if err != nil {
			return err
		}
		der, err := certs.MakeRequest(rand.Reader, a.Name, key)
		if err != nil {
			return err
		}
		if err := keydir.Write(*out, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE REQUEST", Bytes: der})); err != nil {
			return err
		}
		return cli.Emitf(c, map[string]string{"request": *out},
			"Send %s to the CA. Give its certificate and %s to the province's operator, who lists them with `hutong province anchor import`.\n", *out, authority.RequestFile)
	})
}
