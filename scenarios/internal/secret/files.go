package secret

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/ister-mq/ister/internal/leaf/atomicfile"
)

// chunkBytes is about how much of a file is scrubbed at once.
const chunkBytes = 1 << 20

// File rewrites a file, which may be gzipped, if it has secrets.
func (s *Scrubber) File(path string) error {
	if secrets, _ := s.known(); len(secrets) == 0 {
		return nil
	}
	hasSecrets, err := s.copyFile(io.Discard, path)
	if err == nil && hasSecrets {
		err = s.rewrite(path)
	}
	if err != nil {
		return fmt.Errorf("hide the secrets in %s: %w", path, err)
	}
	return nil
}

func (s *Scrubber) rewrite(path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	return atomicfile.Fill(path, info.Mode().Perm(), func(file *os.File) error {
		if !strings.HasSuffix(path, ".gz") {
			_, err := s.copyFile(file, path)
			return err
		}
		packed := gzip.NewWriter(file)
		_, err := s.copyFile(packed, path)
		return errors.Join(err, packed.Close())
	})
}

// copyFile writes the content of a file without its secrets, and reports whether it had any.
func (s *Scrubber) copyFile(out io.Writer, path string) (hasSecrets bool, _ error) {
	file, err := os.Open(path)
	if err != nil {
		return false, err
	}
	defer func() { _ = file.Close() }() // It was only read.
	var content io.Reader = file
	if strings.HasSuffix(path, ".gz") {
		if content, err = gzip.NewReader(file); err != nil {
			return false, nil //nolint:nilerr // Nothing can be read from it.
		}
	}
	lines := bufio.NewReader(content)
	for {
		chunk, readErr := readLines(lines)
		clean := s.scrubChunk(path, chunk)
		hasSecrets = hasSecrets || !bytes.Equal(clean, chunk)
		if _, err := out.Write(clean); err != nil {
			return hasSecrets, err
		}
		// The history of a runner that was killed ends in the middle of its stream.
		if errors.Is(readErr, io.EOF) || errors.Is(readErr, io.ErrUnexpectedEOF) {
			return hasSecrets, nil
		}
		if readErr != nil {
			return hasSecrets, readErr
		}
	}
}

// scrubChunk hides the secrets in whole lines of a file, as its format needs it.
func (s *Scrubber) scrubChunk(path string, chunk []byte) (clean []byte) {
	if !strings.HasSuffix(strings.TrimSuffix(path, ".gz"), "json") {
		return []byte(s.Text(string(chunk)))
	}
	if !strings.HasSuffix(path, ".ndjson") {
		return s.JSON(chunk)
	}
	// Another process may follow the events by their offsets, so a line is padded to the length that it had.
	for line := range bytes.Lines(chunk) {
		scrubbed := s.JSON(line)
		clean = append(clean, bytes.Repeat([]byte(" "), max(0, len(line)-len(scrubbed)))...)
		clean = append(clean, scrubbed...)
	}
	return clean
}

// readLines reads about chunkBytes, up to the end of a line.
func readLines(lines *bufio.Reader) ([]byte, error) {
	chunk, err := io.ReadAll(io.LimitReader(lines, chunkBytes))
	if err != nil {
		return chunk, err
	}
	rest, err := lines.ReadBytes('\n')
	return append(chunk, rest...), err
}
