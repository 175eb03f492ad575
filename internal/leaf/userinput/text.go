package userinput

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"unicode/utf8"

	"github.com/dustin/go-humanize"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Limits of the files that people hand to Ister, in bytes on disk. Nothing beyond a limit is read.
const (
	FileBytesMax   = 1 << 20  // settings, scenarios, certificates
	SecretBytesMax = 80 << 10 // a password or a token; the largest OIDC token has 32 KiB, and twice that in UTF-16
)

const byteOrderMark = "\uFEFF"

// ErrContent is matched by the errors for a file that could be read, but is too large or is not text.
var ErrContent = errors.New("the content is not usable")

const errNUL = contentError("it has NUL bytes, expected text in UTF-8, or in UTF-16 with a byte order mark")

type contentError string

func (e contentError) Error() string        { return string(e) }
func (e contentError) Is(target error) bool { return target == ErrContent }

// ReadFile reads a text file of at most limit bytes, as Text does. It may be a pipe, such as /dev/stdin.
// Errors name the file.
func ReadFile(name string, limit int64) ([]byte, error) {
	raw, err := ReadExact(name, limit)
	if err != nil {
		return nil, err
	}
	text, err := Text(raw)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return text, nil
}

// ReadExact reads a file or pipe of at most limit bytes, and changes none of them. Errors name the file.
func ReadExact(name string, limit int64) ([]byte, error) {
	file, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }() // It was only read.
	raw, err := io.ReadAll(io.LimitReader(file, limit+1))
	if err != nil {
		return nil, err
	}
	if int64(len(raw)) > limit {
		most := humanize.IBytes(uint64(limit))
		return nil, contentError(fmt.Sprintf("%s is larger than the limit of %s; is it the right file?", name, most))
	}
	return raw, nil
}

// ReadToken reads a file that holds one token, without the white space around it. The token may be empty.
func ReadToken(name string) (string, error) {
	text, err := ReadFile(name, SecretBytesMax)
	return Token(string(text)), err
}

// FirstLine reads a secret of at most SecretBytesMax bytes from a stream, as NewReader does, and returns it without its
// line end. It does not wait for the stream to end.
func FirstLine(in io.Reader) (string, error) {
	bounded := &io.LimitedReader{R: in, N: SecretBytesMax + 1}
	line, err := bufio.NewReader(NewReader(bounded)).ReadString('\n')
	switch {
	case err != nil && bounded.N == 0:
		return "", contentError(fmt.Sprintf("its first line is longer than the limit of %d bytes", SecretBytesMax))
	case err != nil && err != io.EOF:
		return "", err
	case strings.Contains(line, "\x00"):
		return "", errNUL
	}
	return strings.TrimRight(line, "\r\n"), nil
}

// Token removes what surrounds a token that was pasted, or put into a variable by $(cat file).
func Token(text string) string {
	return strings.TrimSpace(strings.TrimPrefix(strings.TrimSpace(text), byteOrderMark))
}

// Text turns a file as an editor saved it into UTF-8 without a byte order mark, whose lines end in \n. A mark selects
// UTF-16. Bytes in other encodings stay as they are. A file with NUL characters is refused.
func Text(raw []byte) ([]byte, error) {
	text, _, err := transform.Bytes(unicode.BOMOverride(transform.Nop), raw)
	if err != nil {
		return nil, err
	}
	if bytes.IndexByte(text, 0) >= 0 {
		return nil, errNUL
	}
	text = bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n"))
	return bytes.ReplaceAll(text, []byte("\r"), []byte("\n")), nil
}

// NewReader returns a stream of text as UTF-8, without its byte order mark and with \n for \r\n. A mark selects UTF-16;
// without one, all other bytes pass as they are. A complete line is returned without waiting for more input, so the
// stream may be a terminal.
func NewReader(in io.Reader) io.Reader {
	decoded := transform.NewReader(bufio.NewReaderSize(in, 64<<10), &decoder{})
	return transform.NewReader(decoded, lineEnds{})
}

// decoder is unicode.BOMOverride, which by itself holds back a first line of less than three bytes.
type decoder struct{ transform.Transformer }

func (d *decoder) Reset() { d.Transformer = nil }

func (d *decoder) Transform(dst, src []byte, atEOF bool) (written, read int, err error) {
	switch {
	case d.Transformer != nil:
	case len(src) > 0 && src[0] < utf8.RuneSelf: // No mark begins with ASCII.
		d.Transformer = transform.Nop
	default:
		d.Transformer = unicode.BOMOverride(transform.Nop)
	}
	return d.Transformer.Transform(dst, src, atEOF)
}

// lineEnds turns \r\n into \n.
type lineEnds struct{ transform.NopResetter }

func (lineEnds) Transform(dst, src []byte, atEOF bool) (written, read int, err error) {
	if len(dst) < len(src) {
		return 0, 0, transform.ErrShortDst // The two buffers of a transform.Reader have the same size.
	}
	if rest, endsInCR := bytes.CutSuffix(src, []byte("\r")); endsInCR && !atEOF {
		src, err = rest, transform.ErrShortSrc
	}
	return copy(dst, bytes.ReplaceAll(src, []byte("\r\n"), []byte("\n"))), len(src), err
}
