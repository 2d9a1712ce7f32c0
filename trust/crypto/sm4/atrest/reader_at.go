package atrest

import (
	"io"
	"sync"
)

// PlaintextSize returns the size of the plaintext in a stream of streamSize bytes.
func PlaintextSize(streamSize int64) int64 {
	bodySize := max(0, streamSize-int64(HeaderSize)-markerSize)
	return bodySize/fullFrameSize*maxFramePlaintext + max(0, bodySize%fullFrameSize-markerSize)
}

// FrameOffset returns the offset in a stream of the frame that contains the given plaintext offset.
func FrameOffset(plaintextOffset int64) int64 {
	return int64(HeaderSize) + plaintextOffset/maxFramePlaintext*fullFrameSize
}

// NewReaderAt returns a reader that decrypts a stream of size bytes at any offset. It authenticates
// the header and the size immediately, and each frame when it is read. ReadAt is safe for
// concurrent use. The errors are those of NewReader.
func (k *Keys) NewReaderAt(r io.ReaderAt, size int64, purpose string) (*io.SectionReader, error) {
	b, err := io.ReadAll(io.NewSectionReader(r, 0, int64(HeaderSize)))
	if err != nil {
		return nil, err
	}

	readerAt := &decryptingReaderAt{src: r, markerOffset: size - markerSize}
	if readerAt.key, err = k.authenticateHeader(b, purpose); err != nil {
		return nil, err
	}

	if b, err = readerAt.readFull(b[:markerSize], readerAt.markerOffset); err != nil {
		return nil, err
	}

	if _, err := readerAt.key.decryptFrame(firstFrame(b), readerAt.markerOffset); err != nil {
		return nil, err
	}

	return io.NewSectionReader(readerAt, 0, PlaintextSize(size)), nil
}

type decryptingReaderAt struct {
	src          io.ReaderAt
	key          fileKey
	markerOffset int64
}

type frameBuffer [16 * fullFrameSize]byte

var frameBufferPool = sync.Pool{New: func() any { return new(frameBuffer) }}

func (a *decryptingReaderAt) readFull(b []byte, offset int64) ([]byte, error) {
	n, err := a.src.ReadAt(b, offset)
	if n == len(b) {
		return b, nil
	}

	if err == io.EOF {
		err = alteredError(offset)
	}

	return nil, err
}

// ReadAt relies on the SectionReader to keep b within the plaintext.
func (a *decryptingReaderAt) ReadAt(b []byte, offset int64) (total int, err error) {
	buf := frameBufferPool.Get().(*frameBuffer)
	defer frameBufferPool.Put(buf)

	var pendingFrames []byte
	frameOffset := FrameOffset(offset)
	skipBytes := int(offset % maxFramePlaintext)
	for total < len(b) {
		if len(pendingFrames) == 0 {
			frameCount := int64(skipBytes+len(b)-total+maxFramePlaintext-1) / maxFramePlaintext
			readSize := min(frameCount*fullFrameSize, int64(len(buf)), a.markerOffset-frameOffset)
			if pendingFrames, err = a.readFull(buf[:readSize], frameOffset); err != nil {
				return total, err
			}
		}

		frame := firstFrame(pendingFrames)
		plaintext, err := a.key.decryptFrame(frame, frameOffset)
		if err != nil || len(frame) != min(fullFrameSize, len(pendingFrames)) {
			return total, alteredError(frameOffset)
		}

		total += copy(b[total:], plaintext[skipBytes:])
		pendingFrames = pendingFrames[len(frame):]
		frameOffset += fullFrameSize
		skipBytes = 0
	}

	return total, nil
}
