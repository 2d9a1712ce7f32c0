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

// The structures of GM/T 0018-2012. A number is right-aligned in 64 bytes. Variable-length arrays
// have room for vendors' longer variants.
type (
	numberPair [2][64]byte // x and y, or r and s
	publicKey  struct {
		_     uint32 // bits
		point numberPair
	}
	ciphertext struct {
		c1     numberPair
		c3     [32]byte
		length uint32
		c2     [4096]byte
	}
	deviceInfo struct {
		manufacturer  [40]byte
		model, serial [16]byte
		_             [256]uint32
	}
)

func (p *numberPair) bytes() []byte { return slices.Concat(p[0][32:], p[1][32:]) }

// A returnCode is the result of a function of the library. 0 is success.
type returnCode uint32

// Error implements error.
func (c returnCode) Error() string { return fmt.Sprintf("%#08x", uint32(c)) }

func (c returnCode) asError(functionName string) error {
	if c == 0 {
		return nil
	}

	return fmt.Errorf("%s: %w", functionName, c)
}

const (
	codeCommFail    returnCode = 0x01000003
	codeHardFail    returnCode = 0x01000004
	codeKeyNotExist returnCode = 0x01000008

	algSM2Encryption = 0x00020800 // SGD_SM2_3 of GM/T 0006
)

type library struct {
	openDevice                            func(device *uintptr) returnCode
	openSession                           func(device uintptr, session *uintptr) returnCode
	closeDevice, closeSession             func(handle uintptr) returnCode
	getDeviceInfo                         func(session uintptr, out *deviceInfo) returnCode
	getAccessRight                        func(session uintptr, index uint32, pin []byte, length uint32) returnCode
	releaseAccessRight                    func(session uintptr, index uint32) returnCode
	exportSigningKey, exportEncryptionKey func(session uintptr, index uint32, out *publicKey) returnCode

	sign func(session uintptr, index uint32, digest []byte, length uint32, out *numberPair) returnCode

	// SDF_InternalDecrypt_ECC is an extension of the 2012 edition, in two forms.
	decrypt func(session uintptr, index, algorithm uint32, in *ciphertext, out []byte, length *uint32) returnCode

	decryptWithoutAlgorithm func(session uintptr, index uint32, in *ciphertext, out []byte, length *uint32) returnCode
}

func (l *library) load(path string, useShortDecrypt bool) error {
	handle, err := purego.Dlopen(path, purego.RTLD_NOW|purego.RTLD_LOCAL)
	if err != nil {
		return err
	}

	var decrypt any = &l.decrypt
	if useShortDecrypt {
		decrypt = &l.decryptWithoutAlgorithm
		l.decrypt = func(session uintptr, index, _ uint32, in *ciphertext, out []byte, length *uint32) returnCode {
			return l.decryptWithoutAlgorithm(session, index, in, out, length)
		}
	}

	for name, function := range map[string]any{
		"SDF_OpenDevice":                   &l.openDevice,
		"SDF_CloseDevice":                  &l.closeDevice,
		"SDF_GetDeviceInfo":                &l.getDeviceInfo,
		"SDF_OpenSession":                  &l.openSession,
		"SDF_CloseSession":                 &l.closeSession,
		"SDF_GetPrivateKeyAccessRight":     &l.getAccessRight,
		"SDF_ReleasePrivateKeyAccessRight": &l.releaseAccessRight,
		"SDF_ExportSignPublicKey_ECC":      &l.exportSigningKey,
		"SDF_ExportEncPublicKey_ECC":       &l.exportEncryptionKey,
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
	lib                library
	device, handle     uintptr
	pin                []byte
	unlockedKeyIndexes []uint32 // the session holds the access right for these keys
}

func openSession(libraryPath string, pin []byte, useShortDecrypt bool) (*session, error) {
	s := &session{pin: pin}
	if err := s.lib.load(libraryPath, useShortDecrypt); err != nil {
		return nil, err
	}

	if err := s.lib.openDevice(&s.device).asError("SDF_OpenDevice"); err != nil {
		return nil, err
	}

	if err := s.lib.openSession(s.device, &s.handle).asError("SDF_OpenSession"); err != nil {
		_ = s.lib.closeDevice(s.device)
		return nil, err
	}

	return s, nil
}

func (s *session) close() {
	for _, index := range s.unlockedKeyIndexes {
		_ = s.lib.releaseAccessRight(s.handle, index)
	}

	_ = s.lib.closeSession(s.handle)
	_ = s.lib.closeDevice(s.device)
}

var errMalformedRequest = errors.New("malformed request")

func (s *session) handleRequest(request frame.Frame) frame.Frame {
	if len(request.Key) != 4 {
		return failureFrame(frame.Failed, errMalformedRequest)
	}

	keyIndex := binary.BigEndian.Uint32(request.Key)
	if keyIndex != 0 && !slices.Contains(s.unlockedKeyIndexes, keyIndex) {
		// The zero byte is for libraries that ignore the length.
		if code := s.lib.getAccessRight(s.handle, keyIndex, append(s.pin, 0), uint32(len(s.pin))); code != 0 {
			return failureFrame(
				s.classifyAccessError(code),
				fmt.Errorf("SDF_GetPrivateKeyAccessRight(%d): %w", keyIndex, code),
			)
		}

		s.unlockedKeyIndexes = append(s.unlockedKeyIndexes, keyIndex)
	}

	data, err := s.execute(request.Code, keyIndex, request.Data)
	switch {
	case err == nil:
		return successFrame(data)
	case request.Code == sdf.OpDecrypt:
		return failureFrame(frame.BadCiphertext, err)
	}

	return failureFrame(frame.Failed, err)
}

// classifyAccessError returns the response code for a denied access. Vendors have their own codes
// for a wrong PIN, so an unknown code from a working device is taken to mean a wrong PIN.
func (s *session) classifyAccessError(code returnCode) frame.Code {
	if code == codeCommFail || code == codeHardFail || code == codeKeyNotExist ||
		s.lib.getDeviceInfo(s.handle, new(deviceInfo)) != 0 {
		return frame.Failed
	}

	return frame.Refused
}

func (s *session) execute(op frame.Code, keyIndex uint32, data []byte) ([]byte, error) {
	switch op {
	case sdf.OpInfo:
		var d deviceInfo
		err := s.lib.getDeviceInfo(s.handle, &d).asError("SDF_GetDeviceInfo")
		return fmt.Appendf(nil, "%s %s %s",
			trimCString(d.manufacturer[:]), trimCString(d.model[:]), trimCString(d.serial[:])), err
	case sdf.OpGetSigningKey:
		var k publicKey
		err := s.lib.exportSigningKey(s.handle, keyIndex, &k).asError("SDF_ExportSignPublicKey_ECC")
		return append([]byte{4}, k.point.bytes()...), err
	case sdf.OpGetEncryptionKey:
		var k publicKey
		err := s.lib.exportEncryptionKey(s.handle, keyIndex, &k).asError("SDF_ExportEncPublicKey_ECC")
		return append([]byte{4}, k.point.bytes()...), err
	case sdf.OpSign:
		var rs numberPair
		err := s.lib.sign(s.handle, keyIndex, data, uint32(len(data)), &rs).asError("SDF_InternalSign_ECC")
		return rs.bytes(), err
	case sdf.OpDecrypt:
		return s.decrypt(keyIndex, data)
	}

	return nil, errMalformedRequest
}

func (s *session) decrypt(keyIndex uint32, data []byte) ([]byte, error) {
	size := len(data) - sm2sig.CiphertextOverhead
	if size < 1 || size > sdf.MaxPlaintextBytes {
		return nil, errMalformedRequest
	}

	input := ciphertext{c3: [32]byte(data[65:]), length: uint32(size)}
	copy(input.c1[0][32:], data[1:])
	copy(input.c1[1][32:], data[33:])
	copy(input.c2[:], data[sm2sig.CiphertextOverhead:])
	plaintext := make([]byte, len(input.c2))
	length := uint32(len(input.c2))
	err := s.lib.decrypt(s.handle, keyIndex, algSM2Encryption, &input, plaintext, &length).
		asError("SDF_InternalDecrypt_ECC")
	return plaintext[:min(length, uint32(len(plaintext)))], err
}

func trimCString(field []byte) []byte {
	field, _, _ = bytes.Cut(field, []byte{0})
	return bytes.TrimSpace(field)
}
