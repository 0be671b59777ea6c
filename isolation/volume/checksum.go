package volume

import (
	"archive/tar"
	"bytes"
	"fmt"
	"hash"
	"io"
)

// The tar format has no checksum of the files, and two blocks of zeros end an archive anywhere. Pack therefore adds two
// parts that tar programs ignore:
//
//   - a global header with the comment archiveFormat at the beginning, which announces the checksum
//   - one block after the end marker, with the SHA-256 of all bytes before it
//
// Other archives, including those of version 0.1.0, have neither. Only zeros may follow their end marker.

const (
	archiveFormat = "troupe volume archive 1"
	tarBlockSize  = 512
	// maxPadding is far more than the zeros with which tar programs fill their last record.
	maxPadding = 1 << 20
)

func commentHeader(comment string) *tar.Header {
	return &tar.Header{Typeflag: tar.TypeXGlobalHeader, Name: "pax_global_header", PAXRecords: map[string]string{"comment": comment}}
}

// commentOf returns the comment of a global header; empty for other entries.
func commentOf(header *tar.Header) string {
	if header.Typeflag != tar.TypeXGlobalHeader {
		return ""
	}
	return header.PAXRecords["comment"]
}

func checksumBlock(sum hash.Hash) []byte {
	block := make([]byte, tarBlockSize)
	copy(block, fmt.Sprintf("sha256:%x\n", sum.Sum(nil)))
	return block
}

// checkEnd reads what follows the end marker. sum contains the bytes before, and announced reports whether they began with
// the format header.
func checkEnd(rest io.Reader, sum hash.Hash, announced bool) error {
	checksum := checksumBlock(sum)
	tail, err := io.ReadAll(io.LimitReader(rest, maxPadding+1)) // This also verifies the checksum of gzip.
	if err != nil {
		return fmt.Errorf("%w: %w", errArchive, err)
	}
	padding, verified := bytes.CutPrefix(tail, checksum)
	switch {
	case announced && !verified:
		return fmt.Errorf("%w: its checksum is missing or wrong, so it is damaged or was edited; use another copy", errArchive)
	case len(tail) > maxPadding || len(bytes.Trim(padding, "\x00")) > 0:
		return fmt.Errorf("%w: it continues after the end marker of tar, so a part of it may be overwritten with zeros; use another copy", errArchive)
	}
	return nil
}
