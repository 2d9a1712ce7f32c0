package ofd_test

import (
	"encoding/binary"

	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
)

// zipUncompressed builds an archive without compression, for tests that need thousands.
func zipUncompressed(files ofdtest.Files) []byte {
	le := binary.LittleEndian
	var out, directory []byte
	for _, f := range files {
		fields := le.AppendUint32(
			le.AppendUint32(le.AppendUint32(nil, crc(f.Data)), uint32(len(f.Data))),
			uint32(len(f.Data)),
		)
		fields = le.AppendUint16(fields, uint16(len(f.Name)))
		begin := uint32(len(out))
		out = append(append(out, "PK\x03\x04\x14\x00\x00\x00\x00\x00\x00\x00\x00\x00"...), fields...)
		out = append(append(append(out, 0, 0), f.Name...), f.Data...)
		directory = append(
			append(directory, "PK\x01\x02\x14\x00\x14\x00\x00\x00\x00\x00\x00\x00\x00\x00"...),
			fields...,
		)
		directory = append(directory, make([]byte, 12)...)
		directory = append(le.AppendUint32(directory, begin), f.Name...)
	}

	begin := uint32(len(out))
	out = append(append(append(out, directory...), "PK\x05\x06"...), 0, 0, 0, 0)
	out = le.AppendUint16(le.AppendUint16(out, uint16(len(files))), uint16(len(files)))
	return append(le.AppendUint32(le.AppendUint32(out, uint32(len(directory))), begin), 0, 0)
}
