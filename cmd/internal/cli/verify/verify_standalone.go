package verify

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/enrol"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/userfile"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/sealedfile"
	"github.com/hutong-project/hutong/trust/verdict"
	"github.com/hutong-project/hutong/trust/verdict/disclosure"
)

// nodeOnlyFlags have no effect without a node or its data. Silently ignoring one of them would
// suggest that a holder or a date had been checked.
var nodeOnlyFlags = []string{
	"batch", "at", "accept-stale", "type", "holder-name", "holder-number", "province", "pattern",
	"purpose", "token-file", "login", "login-province", "cacert", "tlcp-cert", "region", "discover",
}

// chooseNodeMirrorOrStandalone is like chooseNodeOrMirror, for a command that also works without a
// node or a mirror's folder.
func (flags *verifyFlags) chooseNodeMirrorOrStandalone(c *cobra.Command) error {
	err := flags.chooseNodeOrMirror(c)
	if !errors.Is(err, cli.ErrNoNode) || c.Flags().Changed("node") { // an empty --node was meant to specify a node
		return err
	}

	for _, name := range nodeOnlyFlags {
		switch {
		case !c.Flags().Changed(name):
		case c.Flags().Changed("roots"):
			return fmt.Errorf("--%s requires a node, so it cannot be combined with --roots", name)
		default:
			return fmt.Errorf("--%s requires a node: %w", name, cli.ErrNoNode)
		}
	}

	return nil
}

// isStandalone reports whether chooseNodeMirrorOrStandalone found neither a node nor a mirror's
// folder.
func (flags *verifyFlags) isStandalone() bool {
	return flags.nodeAddresses == "" && flags.registryDir == ""
}

// loadRoots reads the certificates of --roots. It returns nil if the flag is absent.
func (flags *verifyFlags) loadRoots(c *cobra.Command) (*sealedfile.Roots, error) {
	if !c.Flags().Changed("roots") {
		return nil, nil
	}

	files, err := enrol.CertificateFiles(c.Context(), flags.rootsPath)
	if pathErr, ok := errors.AsType[*os.PathError](err); ok {
		return nil, fmt.Errorf("--roots: cannot read %q: %w", pathErr.Path, pathErr.Err)
	} else if err != nil {
		return nil, err
	}

	var certificates []*certs.Certificate
	for _, file := range files {
		fileCerts, err := userfile.Parse(file, userfile.MaxSmallBytes, certs.ParseFile)
		if err != nil {
			cli.Stderr(c).Printf("warning: --roots: cannot read the certificates in %q\n", file)
			continue
		}

		certificates = append(certificates, fileCerts...)
	}

	roots, err := sealedfile.NewRoots(certificates)
	if err != nil {
		return nil, fmt.Errorf("--roots: %q contains no root certificate; add the self-signed certificate of a CA that you trust",
			flags.rootsPath)
	}

	return roots, nil
}

// newStandaloneVerifier returns the verifyFunc to use when there is neither a node nor a mirror's
// folder. roots may be nil. The returned function is safe for concurrent use. It keeps no record of
// a disclosure, because no issuer is known that the record could name.
func newStandaloneVerifier(roots *sealedfile.Roots) verifyFunc {
	return func(ctx context.Context, req verdict.Request, page int) (*verificationResult, error) {
		result, err := sealedfile.Check(ctx, req.Credential, sealedfile.Options{
			Roots:          roots,
			Now:            cli.Now().Std(),
			Extension:      req.As,
			OpenContainers: true,
			Disclose:       req.Disclose || page > 0,
		})
		if err != nil {
			return nil, err
		}

		rendering := &disclosure.Rendering{Verdict: result.Verdict}
		if page > 0 {
			rendering = disclosure.Show(result.Verdict, page, 0)
		}

		return &verificationResult{
			Rendering:           rendering,
			inspection:          result.Report,
			outcome:             result.Outcome,
			isWithoutTrustLists: true,
		}, nil
	}
}
