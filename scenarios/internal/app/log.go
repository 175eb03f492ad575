package app

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/leaf/text"
	"github.com/ister-mq/ister/scenarios/internal/effect"
	"github.com/ister-mq/ister/scenarios/internal/secret"
)

// A log keeps its first and its last lines, so that a flood fills neither memory nor disk.
const (
	logHeadLines    = 10_000
	logTailLines    = 2_000
	logLineBytesMax = 1 << 10
	secretBytesMax  = 4 << 10 // what is read beyond the end of a line that is cut
	logChunkBytes   = 64 << 10
	// Beyond logFloodBytes the pipe is read at no more than logFloodPace, which holds the program back and leaves the
	// CPU to the run.
	logFloodBytes = 16 << 20
	logFloodPace  = 8 << 20 // bytes a second
)

// copyLog is what all processes of one copy printed, with times.
type copyLog struct {
	name, path string
	secrets    *secret.Scrubber // may be nil

	mu      sync.Mutex
	file    *os.File
	writer  *bufio.Writer
	head    []effect.LogLine // in the file already
	tail    []effect.LogLine // written by close
	dropped int64            // lines between the two
	bytes   int64
}

func newCopyLog(name, path string) (*copyLog, error) {
	file, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600)
	if err != nil {
		return nil, fmt.Errorf("create the log of %s: %w", name, err)
	}
	return &copyLog{name: name, path: path, file: file, writer: bufio.NewWriter(file)}, nil
}

// drain reads a process's output to its end.
func (l *copyLog) drain(ctx context.Context, pipe io.Reader) {
	chunk := make([]byte, logChunkBytes)
	var partial []byte
	for {
		n, err := pipe.Read(chunk)
		partial = l.addChunk(partial, chunk[:n])
		if err != nil {
			if len(partial) > 0 {
				l.addChunk(partial, []byte("\n"))
			}
			return
		}
		if l.flooded() {
			_ = sleep.For(ctx, time.Duration(n)*time.Second/logFloodPace) // Once ctx has ended, the rest is read at once.
		}
	}
}

// addChunk adds the lines that a chunk completes, and returns the start of the next one.
func (l *copyLog) addChunk(partial, chunk []byte) []byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.bytes += int64(len(chunk))
	now := time.Now()
	for {
		line, rest, complete := bytes.Cut(chunk, []byte("\n"))
		partial = append(partial, line[:min(len(line), logLineBytesMax+secretBytesMax-len(partial))]...)
		if !complete {
			break
		}
		// A secret is hidden before the line is cut, since a part of it would not be found.
		clean := l.secrets.Text(string(bytes.TrimRight(withoutColours(partial), "\r")))
		l.add(now, clean[:min(len(clean), logLineBytesMax)])
		partial, chunk = partial[:0], rest
	}
	_ = l.writer.Flush() // A bufio.Writer keeps its error, and close returns it.
	return partial
}

// escapeSequence matches what colours a terminal or moves its cursor.
var escapeSequence = regexp.MustCompile(`\x1b(\[[0-?]*[ -/]*[@-~]?|\][^\x07\x1b]*(\x07|\x1b\\)|\(B)`)

func withoutColours(line []byte) []byte {
	if bytes.IndexByte(line, '\x1b') < 0 {
		return line
	}
	return escapeSequence.ReplaceAll(line, nil)
}

// notePrefix marks the lines that the runner adds.
const notePrefix = "[ister] "

// note adds a line of the runner's, such as that a process began or ended.
func (l *copyLog) note(format string, args ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.add(time.Now(), notePrefix+l.secrets.Text(fmt.Sprintf(format, args...)))
	_ = l.writer.Flush() // As in addChunk.
}

// add needs mu.
func (l *copyLog) add(at time.Time, line string) {
	entry := effect.LogLine{Copy: l.name, At: at, Text: line}
	if len(l.head) < logHeadLines {
		l.head = append(l.head, entry)
		l.write(entry)
		return
	}
	if len(l.tail) == 2*logTailLines {
		l.tail = slices.Delete(l.tail, 0, logTailLines)
		l.dropped += logTailLines
	}
	l.tail = append(l.tail, entry)
}

func (l *copyLog) write(line effect.LogLine) {
	_, _ = fmt.Fprintln(l.writer, line.At.UTC().Format("15:04:05.000"), text.Lines(line.Text)) // As in addChunk.
}

func (l *copyLog) size() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.bytes
}

func (l *copyLog) flooded() bool { return l.size() > logFloodBytes }

// rest is the lines after the head. It needs mu.
func (l *copyLog) rest() []effect.LogLine {
	if l.dropped == 0 {
		return l.tail
	}
	gap := effect.LogLine{Copy: l.name, At: l.tail[0].At, Text: fmt.Sprintf("%s%d lines left out", notePrefix, l.dropped)}
	return append([]effect.LogLine{gap}, l.tail...)
}

func (l *copyLog) lines() []effect.LogLine {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Concat(l.head, l.rest())
}

// printedSince is what the program has printed from a moment on.
func (l *copyLog) printedSince(moment time.Time) (printed []string) {
	for _, line := range l.lines() {
		if !line.At.Before(moment) && !strings.HasPrefix(line.Text, notePrefix) {
			printed = append(printed, line.Text)
		}
	}
	return printed
}

// ending is the last lines of the last process that printed any, for a message. If none of them is a complaint, the
// last one before them is added, as a stack trace begins with its error.
func (l *copyLog) ending() string {
	const linesMax, reach = 8, 200
	var last []string
	complained, looked := false, 0
	for _, line := range slices.Backward(l.lines()) {
		isNote, isFull := strings.HasPrefix(line.Text, notePrefix), len(last) >= linesMax
		looked++
		if isNote && len(last) > 0 || isFull && (complained || looked > reach) {
			break
		}
		shown, complains := "  | "+excerpt(line.Text), !isNote && effect.IsComplaint(line.Text)
		switch complained = complained || complains; {
		case isFull && complains:
			last = append(last, "  | ...", shown)
		case !isFull && !isNote && (len(last) == 0 || last[len(last)-1] != shown):
			last = append(last, shown)
		}
	}
	if len(last) == 0 {
		return l.name + " printed nothing."
	}
	slices.Reverse(last)
	return fmt.Sprintf("The log of %s ends (%s):\n%s", l.name, l.path, strings.Join(last, "\n"))
}

func (l *copyLog) close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, line := range l.rest() {
		l.write(line)
	}
	err := l.writer.Flush()
	if closeErr := l.file.Close(); err == nil {
		err = closeErr
	}
	return err
}
