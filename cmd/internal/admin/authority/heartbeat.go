package authority

import "github.com/hutong-project/hutong/trust/status/statuslog"

// SignHeartbeat returns an issuer heartbeat in an envelope, signed with the status key. It stores
// nothing.
func (a *Authority) SignHeartbeat(heartbeat statuslog.Heartbeat) ([]byte, error) {
	key, err := a.loadStatusKey()
	if err != nil {
		return nil, err
	}

	return heartbeat.Sign(key)
}
