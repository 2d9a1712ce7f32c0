package keyserver

import (
	"errors"
	"fmt"

	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/node/security/keys/keyclient/frame"
	"github.com/hutong-project/hutong/node/tools/keyserver/keylog"
	"github.com/hutong-project/hutong/node/tools/keyserver/policy"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

func (s *Server) handleRequest(request frame.Frame, caller string) frame.Frame {
	result, err := s.execute(request, caller)
	switch {
	case err == nil:
		if request.Code == frame.Decrypt || request.Code == frame.Derive {
			result = append(request.Checksum(result), result...)
		}

		return frame.Frame{Code: frame.OK, Data: result}
	case errors.Is(err, sm2sig.ErrDecryption):
		return frame.Frame{Code: frame.BadCiphertext}
	case errors.As(err, new(keylog.RefusalError)):
		s.cfg.Logger.Warn("the key server refused a request",
			"operation", request.Code.String(), "by", caller, "error", err)
		if errors.As(err, new(policy.DoubleSignError)) {
			return frame.Frame{Code: frame.DoubleSign, Data: []byte(err.Error())}
		}

		return frame.Frame{Code: frame.Refused, Data: []byte(err.Error())}
	}

	s.cfg.Logger.Error(
		"a request to the key server failed",
		"operation",
		request.Code.String(),
		"by",
		caller,
		"error",
		err,
	)
	return frame.Frame{Code: frame.Failed, Data: []byte(err.Error())}
}

// execute performs a request and writes it to the usage log. If it returns an error, the caller
// must discard the result.
//
// For a numbered statement, the signature is computed first and the high-water mark is checked
// afterwards. keylog.Log.Append checks and raises the mark under one lock, and syncs it before it
// returns. Of two concurrent requests for one number with different payloads, both may be signed,
// but only one signature leaves the process. A crash before the sync releases no signature, and
// after a crash that follows it the client can repeat the same statement. Raising the mark first
// would use up a number whenever the device fails, and holding the lock while signing would
// serialize all signatures.
func (s *Server) execute(request frame.Frame, caller string) (result []byte, err error) {
	entry := keylog.Entry{Op: request.Code.String(), By: caller}
	switch request.Code {
	case frame.Ping:
		if s.device != nil {
			_, err = s.device.Info()
		}

		return nil, err
	case frame.Report:
		return strictjson.Marshal(s.Report())
	case frame.HighWaterMark:
		m, _ := s.usageLog.HighWaterMark(string(request.Data))
		return strictjson.Marshal(m)
	case frame.Generate, frame.Import, frame.Wrap:
		s.createMu.Lock()
		defer s.createMu.Unlock()
		result, err = s.createKey(request, &entry)
	case frame.Check:
		return s.useKey(request, &entry)
	case frame.Sign, frame.Decrypt, frame.Derive, frame.Unwrap:
		result, err = s.useKey(request, &entry)
	default:
		return nil, refuse(fmt.Errorf("unknown operation %d", request.Code))
	}

	recordEntry := s.usageLog.Append
	if entry.Role.IsForHandshakes() && entry.Origin == nil && s.usageLog.HasKey(entry.Key) {
		recordEntry = s.usageLog.AppendAggregated
	}

	if err == nil {
		err = recordEntry(entry)
	}

	if err != nil {
		entry.Failure = err.Error()
		if err := recordEntry(entry); err != nil {
			s.cfg.Logger.Error("writing the key usage log", "error", err)
		}
	}

	return result, err
}

// useKey serves a request for an existing key and describes it in entry.
func (s *Server) useKey(request frame.Frame, entry *keylog.Entry) ([]byte, error) {
	keyFile, err := keyclient.ParseWrappedKey(request.Key)
	if err != nil {
		return nil, refuse(err)
	}

	entry.Key = keyFile.ID
	entry.Role = keyFile.Role
	if err := s.checkRole(keyFile.Role); err != nil {
		return nil, err
	}

	key, err := s.loadKey(keyFile, entry.By)
	if err != nil {
		return nil, err
	}

	if err := s.usageLog.CheckEntry(*entry); err != nil {
		return nil, err
	}

	switch {
	case request.Code == frame.Check:
		return nil, s.checkKeyAvailable(keyFile, key)
	case keyFile.Role.IsSecret() != (request.Code == frame.Unwrap):
		return nil, refuseOperation(keyFile.Role, request.Code)
	case request.Code == frame.Unwrap:
		return s.unwrapSecret(key.keyFileContent)
	}

	entry.Input = sm3.Sum(request.Data)
	return runPrivateKeyOperation(key.privateKey, request, entry)
}

func runPrivateKeyOperation(private privateKey, request frame.Frame, entry *keylog.Entry) ([]byte, error) {
	switch request.Code {
	case frame.Sign:
		statement, err := policy.CheckSign(entry.Role, request.Data)
		entry.Kind = statement.Kind
		entry.HighWaterMark = statement.HighWaterMark
		if err != nil {
			return nil, refuse(err)
		}

		return private.SignRaw(request.Data)
	case frame.Decrypt:
		if err := policy.CheckDecrypt(entry.Role, request.Data); err != nil {
			return nil, refuse(err)
		}

		return private.Decrypt(request.Data, sm2sig.C1C3C2)
	}

	if err := policy.CheckDerive(entry.Role, request.Data); err != nil {
		return nil, refuse(err)
	}

	derived, err := private.DeriveKey(string(request.Data))
	return derived[:], err
}

// checkKeyAvailable checks that the device can provide the key, if the key needs a device.
func (s *Server) checkKeyAvailable(keyFile *keyclient.WrappedKey, key *loadedKey) error {
	if key.Origin.Index == 0 {
		_, err := s.unwrapSecret(key.keyFileContent)
		return err
	}

	public, err := s.device.PublicKey(key.Origin.Index, policy.IsEncryptionRole(keyFile.Role))
	if err != nil {
		return err
	}

	if !public.Equal(keyFile.PublicKey) {
		return fmt.Errorf("key mismatch: index %d of the device holds a different key", key.Origin.Index)
	}

	return nil
}
