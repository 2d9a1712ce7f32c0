package cli

import (
	"sync"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

const signsAnnotation = "signs-files"

// SignsFiles marks a command that always changes a signed file, so that it fails before the change if the key is unavailable.
func SignsFiles(c *cobra.Command) *cobra.Command {
	return annotate(c, signsAnnotation)
}

// KeepSigned runs a command's action on a province's directory and signs the files that it changes.
func KeepSigned(c *cobra.Command, p *province.Province, guard func() (keyfile.Guard, error), action func() error) error {
	key := sync.OnceValues(func() (*sm2sig.PrivateKey, error) {
		g, err := guard()
		if err != nil {
			return nil, err
		}
		return p.Signatures().Key(g)
	})
	if c.Annotations[signsAnnotation] != "" && p.Signatures().Enabled() {
		if _, err := key(); err != nil {
			return err
		}
	}
	signed, err := p.Signatures().Keep(key, action)
	for _, file := range signed {
		Stderr(c).Printf("renewed the signature of %s\n", file)
	}
	return err
}
