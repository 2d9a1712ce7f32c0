//go:build linux

package main

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/ebitengine/purego"

	"github.com/hutong-project/hutong/node/security/keys/keyclient/frame"
	"github.com/hutong-project/hutong/node/tools/keyserver/sdf"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

// The structures of GM/T 0018-2012. A number is right-aligned in 64 bytes. Open arrays have room
// for vendors' longer variants.
type (
	pair      [2][64]byte // x and y, or r and s
	publicKey struct {
		_     uint32 // bits
		point pair
	}
	cipher struct {
		c1     pair
		c3     [32]byte
		length uint32
		c2     [4096]byte
	}
	deviceInfo struct {
		maker         [40]byte
		model, serial [16]byte
		_             [256]uint32
	}
)

func (p *pair) bytes() []byte { return slices.Concat(p[0][32:], p[1][32:]) }

// A status is the result of a function of the library. 0 is success.
type status uint32

// Error implements error.
func (s status) Error() string { return fmt.Sprintf("%#08x", uint32(s)) }

func (s status) of(function string) error {
	if s == 0 {
		return nil
	}

	return fmt.Errorf("%s: %w", function, s)
}

const (
	commFail    status = 0x01000003
	hardFail    status = 0x01000004
	keyNotExist status = 0x01000008

	sm2Encryption = 0x00020800 // SGD_SM2_3 of GM/T 0006
)

type library struct {
	openDevice                func(device *uintptr) status
	openSession               func(device uintptr, session *uintptr) status
	closeDevice, closeSession func(handle uintptr) status
	info                      func(session uintptr, out *deviceInfo) status
	getRight                  func(session uintptr, index uint32, pin []byte, length uint32) status
	releaseRight              func(session uintptr, index uint32) status
	signingKey, encryptionKey func(session uintptr, index uint32, out *publicKey) status
	sign                      func(session uintptr, index uint32, digest []byte, length uint32, out *pair) status
	// SDF_InternalDecrypt_ECC is an extension of the 2012 edition, in two forms.
	decrypt      func(session uintptr, index, algorithm uint32, in *cipher, out []byte, length *uint32) status
	shortDecrypt func(session uintptr, index uint32, in *cipher, out []byte, length *uint32) status
}

func (l *library) load(path string, short bool) error {
	handle, err := purego.Dlopen(path, purego.RTLD_NOW|purego.RTLD_LOCAL)
	if err != nil {
		return err
	}

	var decrypt any = &l.decrypt
	if short {
		decrypt = &l.shortDecrypt
		l.decrypt = func(session uintptr, index, _ uint32, in *cipher, out []byte, length *uint32) status {
			return l.shortDecrypt(session, index, in, out, length)
		}
	}

	for name, function := range map[string]any{
		"SDF_OpenDevice":                   &l.openDevice,
		"SDF_CloseDevice":                  &l.closeDevice,
		"SDF_GetDeviceInfo":                &l.info,
		"SDF_OpenSession":                  &l.openSession,
		"SDF_CloseSession":                 &l.closeSession,
		"SDF_GetPrivateKeyAccessRight":     &l.getRight,
		"SDF_ReleasePrivateKeyAccessRight": &l.releaseRight,
		"SDF_ExportSignPublicKey_ECC":      &l.signingKey,
		"SDF_ExportEncPublicKey_ECC":       &l.encryptionKey,
		"SDF_InternalSign_ECC":             &l.sign,
		"SDF_InternalDecrypt_ECC":          decrypt,
	} {
		address, err := purego.Dlsym(handle, name)
		if err != nil {
			return err
		}

		purego.RegisterFunc(function, address)
	}

	return nil
}

type session struct {
	lib            library
	device, handle uintptr
	pin            []byte
	rights         []uint32 // indexes
}

func open(path string, pin []byte, short bool) (*session, error) {
	s := &session{pin: pin}
	if err := s.lib.load(path, short); err != nil {
		return nil, err
	}

	if err := s.lib.openDevice(&s.device).of("SDF_OpenDevice"); err != nil {
		return nil, err
	}

	if err := s.lib.openSession(s.device, &s.handle).of("SDF_OpenSession"); err != nil {
		s.lib.closeDevice(s.device)
		return nil, err
	}

	return s, nil
}

func (s *session) close() {
	for _, index := range s.rights {
		s.lib.releaseRight(s.handle, index)
	}

	s.lib.closeSession(s.handle)
	s.lib.closeDevice(s.device)
}

var errRequest = errors.New("malformed request")

func (s *session) respond(request frame.Frame) frame.Frame {
	if len(request.Key) != 4 {
		return failure(frame.Failed, errRequest)
	}

	index := binary.BigEndian.Uint32(request.Key)
	if index != 0 && !slices.Contains(s.rights, index) {
		// The zero byte is for libraries that ignore the length.
		if result := s.lib.getRight(s.handle, index, append(s.pin, 0), uint32(len(s.pin))); result != 0 {
			return failure(s.blame(result), fmt.Errorf("SDF_GetPrivateKeyAccessRight(%d): %w", index, result))
		}

		s.rights = append(s.rights, index)
	}

	data, err := s.execute(request.Code, index, request.Data)
	switch {
	case err == nil:
		return success(data)
	case request.Code == sdf.OpDecrypt:
		return failure(frame.BadCiphertext, err)
	}

	return failure(frame.Failed, err)
}

// blame explains why access was denied. Vendors have their own codes for a wrong PIN, so an unknown
// code of a working device is one.
func (s *session) blame(result status) frame.Code {
	if result == commFail || result == hardFail || result == keyNotExist || s.lib.info(s.handle, new(deviceInfo)) != 0 {
		return frame.Failed
	}

	return frame.Refused
}

func (s *session) execute(op frame.Code, index uint32, data []byte) ([]byte, error) {
	switch op {
	case sdf.OpInfo:
		var d deviceInfo
		err := s.lib.info(s.handle, &d).of("SDF_GetDeviceInfo")
		return fmt.Appendf(nil, "%s %s %s", text(d.maker[:]), text(d.model[:]), text(d.serial[:])), err
	case sdf.OpSigningKey:
		var k publicKey
		err := s.lib.signingKey(s.handle, index, &k).of("SDF_ExportSignPublicKey_ECC")
		return append([]byte{4}, k.point.bytes()...), err
	case sdf.OpEncryptionKey:
		var k publicKey
		err := s.lib.encryptionKey(s.handle, index, &k).of("SDF_ExportEncPublicKey_ECC")
		return append([]byte{4}, k.point.bytes()...), err
	case sdf.OpSign:
		var rs pair
		err := s.lib.sign(s.handle, index, data, uint32(len(data)), &rs).of("SDF_InternalSign_ECC")
		return rs.bytes(), err
	case sdf.OpDecrypt:
		return s.decrypt(index, data)
	}

	return nil, errRequest
}

func (s *session) decrypt(index uint32, data []byte) ([]byte, error) {
	size := len(data) - sm2sig.CiphertextOverhead
	if size < 1 || size > sdf.MaxPlaintextBytes {
		return nil, errRequest
	}

	in := cipher{c3: [32]byte(data[65:]), length: uint32(size)}
	copy(in.c1[0][32:], data[1:])
	copy(in.c1[1][32:], data[33:])
	copy(in.c2[:], data[sm2sig.CiphertextOverhead:])
	out := make([]byte, len(in.c2))
	length := uint32(len(in.c2))
	err := s.lib.decrypt(s.handle, index, sm2Encryption, &in, out, &length).of("SDF_InternalDecrypt_ECC")
	return out[:min(length, uint32(len(out)))], err
}

func text(field []byte) []byte {
	field, _, _ = bytes.Cut(field, []byte{0})
	return bytes.TrimSpace(field)
}
