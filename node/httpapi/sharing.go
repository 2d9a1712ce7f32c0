package httpapi

import (
	"context"

	"github.com/hutong-project/hutong/node/services/sharing"
	"github.com/hutong-project/hutong/trust/verdict"
)

// serveSharing passes a request to package sharing. Its files share the memory, queue and work budget of POST /v1/verify.
func (s *Server) serveSharing(c *call) error {
	h := s.handlers.verify
	var trail sharing.Trail
	if c.trail != nil {
		trail, c.trail.class, c.trail.entry.Action = c.trail, auditLookup, "sharing"
	}
	s.sharing.Serve(c.w, c.r, sharing.Resources{
		Trail: trail,
		ReadBody: func(limit int64) ([]byte, error) {
			if limit <= maxCredential {
				return c.readBody(nil, limit)
			}
			body, err := c.readBody(h.bodies, limit)
			if err == nil {
				err = c.claim.add(2 * len(body)) // for the parser's buffer and the decoded text
			}
			return body, err
		},
		Verify: func(ctx context.Context, file []byte, authority string) (*verdict.Verdict, error) {
			in := verdict.Request{Credential: string(file), Disclose: true} // for the cause of a copy
			return h.judgeFor(c.r.WithContext(ctx), c.trail, authority, in, nil)
		},
	})
	return nil
}
