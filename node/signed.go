package node

import (
	"github.com/hutong-project/hutong/node/access"
	"github.com/hutong-project/hutong/node/config"
)

// CheckSigned verifies the configuration, its CA files and the token file, and writes nothing. Afterwards cfg.Source.Signed is nil if
// the node does not use signed files.
func CheckSigned(cfg *config.Config) error {
	if err := cfg.CheckSignature(); err != nil || cfg.Source.Signed == nil {
		return err
	}
	_, err := access.Open(cfg.API.Tokens, access.Options{Signed: cfg.Source.Signed})
	return err
}

func (s *startup) checkSignature() error {
	if err := s.cfg.CheckSignature(); err != nil {
		return err
	}
	return s.cfg.Source.Signed.Enforce(s.log)
}
