package photo

import (
	"encoding/binary"
	"slices"
	"unicode/utf8"

	"github.com/makiuchi-d/gozxing"
	"github.com/makiuchi-d/gozxing/common"
	"github.com/makiuchi-d/gozxing/common/reedsolomon"
	"github.com/makiuchi-d/gozxing/qrcode/decoder"

	"github.com/hutong-project/hutong/trust/encoding/charset"
)

// This file joins the parts of gozxing's decoder itself. The library's own Decoder refuses a code
// that declares a character set which it does not know, GBK and GB 18030 among them, and has no way
// to add one.

// decodeModules corrects errors and returns the text, or "". The modules may be mirrored.
func decodeModules(size int, dark func(x, y int) bool) (text string) {
	defer func() { _ = recover() }() // the library derives indexes from the bits, and can panic

	bits, err := gozxing.NewSquareBitMatrix(size)
	if err != nil {
		return ""
	}

	for y := range size {
		for x := range size {
			if dark(x, y) {
				bits.Set(x, y)
			}
		}
	}

	parser, err := decoder.NewBitMatrixParser(bits)
	if err != nil {
		return ""
	}

	if text = decodeMatrix(parser); text != "" {
		return text
	}

	parser.Remask()
	parser.SetMirror(true)
	if _, err := parser.ReadVersion(); err != nil {
		return ""
	}

	if _, err := parser.ReadFormatInformation(); err != nil {
		return ""
	}

	parser.Mirror()
	return decodeMatrix(parser)
}

// decodeMatrix returns the text of a code in one orientation, or "".
func decodeMatrix(parser *decoder.BitMatrixParser) string {
	version, err := parser.ReadVersion()
	if err != nil {
		return ""
	}

	format, err := parser.ReadFormatInformation()
	if err != nil {
		return ""
	}

	codewords, err := parser.ReadCodewords()
	if err != nil {
		return ""
	}

	blocks, err := decoder.DataBlock_GetDataBlocks(codewords, version, format.GetErrorCorrectionLevel())
	if err != nil {
		return ""
	}

	var data []byte
	corrector := reedsolomon.NewReedSolomonDecoder(reedsolomon.GenericGF_QR_CODE_FIELD_256)
	for _, block := range blocks {
		words := make([]int, len(block.GetCodewords()))
		n := block.GetNumDataCodewords()
		for i, word := range block.GetCodewords() {
			words[i] = int(word)
		}

		if corrector.Decode(words, len(words)-n) != nil {
			return ""
		}

		for _, word := range words[:n] {
			data = append(data, byte(word))
		}
	}

	s := segments{bits: common.NewBitSource(data), version: version, eci: undeclared}
	return s.read()
}

// undeclared stands for the ECI of a code that has none.
const undeclared = -1

// segments is the state of reading a code's data (ISO/IEC 18004, 7.4).
type segments struct {
	bits    *common.BitSource
	version *decoder.Version
	fnc1    bool

	text    []byte
	eci     int    // the Extended Channel Interpretation in force, which declares a character set
	pending []byte // not yet decoded, because a writer may split one character between segments
}

// read returns the text of all segments, or "" if one is malformed.
func (s *segments) read() string {
	const modeBits = 4
	for s.bits.Available() >= modeBits {
		indicator, _ := s.bits.ReadBits(modeBits) // they are available
		mode, err := decoder.ModeForBits(indicator)
		if mode == decoder.Mode_TERMINATOR {
			break
		}

		if err != nil || s.readSegment(mode) != nil {
			return ""
		}
	}

	s.flush()
	return string(s.text)
}

func (s *segments) readSegment(mode *decoder.Mode) (err error) {
	switch mode {
	case decoder.Mode_FNC1_FIRST_POSITION, decoder.Mode_FNC1_SECOND_POSITION:
		s.fnc1 = true
		return nil
	case decoder.Mode_STRUCTURED_APPEND:
		_, err = s.bits.ReadBits(16) // the position and the parity
		return err
	case decoder.Mode_ECI:
		s.flush()
		s.eci, err = decoder.DecodedBitStreamParser_parseECIValue(s.bits)
		return err
	case decoder.Mode_HANZI: // GB/T 18284
		if subset, _ := s.bits.ReadBits(4); subset != decoder.GB2312_SUBSET {
			return gozxing.NewFormatException()
		}
	}

	count, err := s.bits.ReadBits(mode.GetCharacterCountBits(s.version))
	if err != nil {
		return err
	}

	switch mode {
	case decoder.Mode_NUMERIC:
		s.pending, err = decoder.DecodedBitStreamParser_decodeNumericSegment(s.bits, s.pending, count)
	case decoder.Mode_ALPHANUMERIC:
		s.pending, err = decoder.DecodedBitStreamParser_decodeAlphanumericSegment(s.bits, s.pending, count, s.fnc1)
	case decoder.Mode_HANZI:
		s.flush()
		s.text, err = decoder.DecodedBitStreamParser_decodeHanziSegment(s.bits, s.text, count)
	case decoder.Mode_KANJI:
		s.flush()
		s.text, err = decoder.DecodedBitStreamParser_decodeKanjiSegment(s.bits, s.text, count)
	default:
		for ; count > 0 && err == nil; count-- {
			var b int
			b, err = s.bits.ReadBits(8)
			s.pending = append(s.pending, byte(b))
		}
	}

	return err
}

func (s *segments) flush() {
	text, ok := decodeDeclared(s.eci, s.pending)
	if !ok { // keep the bytes, as a scanner does
		text = string(s.pending)
	}

	s.text = append(s.text, text...)
	s.pending = s.pending[:0]
}

// decodeDeclared decodes b in the character set with this number in the AIM's ECI register. ok is
// false if the set is undeclared or unknown, or if b is not in it.
func decodeDeclared(eci int, b []byte) (text string, ok bool) {
	const (
		gb2312  = 29
		gbk     = 31
		gb18030 = 32
		utf16LE = 33
		utf32BE = 34
		utf32LE = 35
	)
	switch eci {
	case gb2312, gbk, gb18030:
		return charset.GBK.Decode(b)
	case utf16LE:
		return charset.DecodeUTF16(b, binary.LittleEndian)
	case utf32BE:
		return decodeUTF32(b, binary.BigEndian)
	case utf32LE:
		return decodeUTF32(b, binary.LittleEndian)
	}

	known, _ := common.GetCharacterSetECIByValue(eci) // nil with an error
	if known == nil {
		return "", false
	}

	text, err := known.GetCharset().NewDecoder().String(string(b))
	return text, err == nil
}

func decodeUTF32(b []byte, order binary.ByteOrder) (text string, ok bool) {
	var out []byte
	for unit := range slices.Chunk(b, 4) {
		if len(unit) < 4 || !utf8.ValidRune(rune(order.Uint32(unit))) {
			return "", false
		}

		out = utf8.AppendRune(out, rune(order.Uint32(unit)))
	}

	return string(out), true
}
