package authority

import "github.com/hutong-project/hutong/trust/status/statuslog"

// SignLife returns a sign of life in an envelope, signed with the status key. It stores nothing.
func (a *Authority) SignLife(s statuslog.SignOfLife) ([]byte, error) {
	key, err := a.status()
	if err != nil {
		return nil, err
	}
	return s.Sign(key)
}
