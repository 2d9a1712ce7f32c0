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

func (s *Server) respond(request frame.Frame, by string) frame.Frame {
	result, err := s.execute(request, by)
	switch {
	case err == nil:
		if request.Code == frame.Decrypt || request.Code == frame.Derive {
			result = append(request.Checksum(result), result...)
		}

		return frame.Frame{Code: frame.OK, Data: result}
	case errors.Is(err, sm2sig.ErrDecryption):
		return frame.Frame{Code: frame.BadCiphertext}
	case errors.As(err, new(keylog.Refusal)):
		s.cfg.Logger.Warn("the key server refused a request",
			"operation", request.Code.String(), "by", by, "error", err)
		if errors.As(err, new(policy.Conflict)) {
			return frame.Frame{Code: frame.DoubleSign, Data: []byte(err.Error())}
		}

		return frame.Frame{Code: frame.Refused, Data: []byte(err.Error())}
	}

	s.cfg.Logger.Error("a request to the key server failed", "operation", request.Code.String(), "by", by, "error", err)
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
func (s *Server) execute(request frame.Frame, by string) (result []byte, err error) {
	e := keylog.Entry{Op: request.Code.String(), By: by}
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
		s.creating.Lock()
		defer s.creating.Unlock()
		result, err = s.create(request, &e)
	case frame.Check:
		return s.use(request, &e)
	case frame.Sign, frame.Decrypt, frame.Derive, frame.Unwrap:
		result, err = s.use(request, &e)
	default:
		return nil, refuse(fmt.Errorf("it knows no operation %d", request.Code))
	}

	record := s.usageLog.Append
	if e.Role.IsHandshake() && e.Origin == nil && s.usageLog.Knows(e.Key) {
		record = s.usageLog.Count
	}

	if err == nil {
		err = record(e)
	}

	if err != nil {
		e.Failure = err.Error()
		if err := record(e); err != nil {
			s.cfg.Logger.Error("writing the key usage log", "error", err)
		}
	}

	return result, err
}

// use serves a request for an existing key and describes it in e.
func (s *Server) use(request frame.Frame, e *keylog.Entry) ([]byte, error) {
	f, err := keyclient.ParseFile(request.Key)
	if err != nil {
		return nil, refuse(err)
	}

	e.Key = f.ID
	e.Role = f.Role
	if err := s.checkRole(f.Role); err != nil {
		return nil, err
	}

	k, err := s.decrypt(f, e.By)
	if err != nil {
		return nil, err
	}

	if err := s.usageLog.Admit(*e); err != nil {
		return nil, err
	}

	switch {
	case request.Code == frame.Check:
		return nil, s.check(f, k)
	case f.Role.IsSecret() != (request.Code == frame.Unwrap):
		return nil, wrongOperation(f.Role, request.Code)
	case request.Code == frame.Unwrap:
		return s.secretOf(k.content)
	}

	e.Input = sm3.Sum(request.Data)
	return compute(k.private, request, e)
}

func compute(private privateKey, request frame.Frame, e *keylog.Entry) ([]byte, error) {
	switch request.Code {
	case frame.Sign:
		statement, err := policy.Sign(e.Role, request.Data)
		e.Kind = statement.Kind
		e.HighWaterMark = statement.HighWaterMark
		if err != nil {
			return nil, refuse(err)
		}

		return private.SignRaw(request.Data)
	case frame.Decrypt:
		if err := policy.Decrypt(e.Role, request.Data); err != nil {
			return nil, refuse(err)
		}

		return private.Decrypt(request.Data, sm2sig.C1C3C2)
	}

	if err := policy.Derive(e.Role, request.Data); err != nil {
		return nil, refuse(err)
	}

	derived, err := private.DeriveKey(string(request.Data))
	return derived[:], err
}

// check asks the device, if the key needs one.
func (s *Server) check(f *keyclient.File, k *key) error {
	if k.Origin.Index == 0 {
		_, err := s.secretOf(k.content)
		return err
	}

	public, err := s.device.Public(k.Origin.Index, policy.Decrypts(f.Role))
	if err == nil && !public.Equal(f.PublicKey) {
		return fmt.Errorf("index %d of the device has another key", k.Origin.Index)
	}

	return err
}
