package verb

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"os"
	"regexp"
)

const (
	// removalText is in the error with which a removed broker ends, in every release.
	removalText = "and must not serve again"
	// wipedText is in the one with which a wiped broker refuses to start. It may end just after the step
	// that starts it.
	wipedText = "ister broker: DISK_WIPED: "
	// removalTailBytes is how far from the end of a log those errors are looked for.
	removalTailBytes = 4 << 10
)

// crashLine matches the first line of Go's report of a crash.
var crashLine = regexp.MustCompile(`^(panic|fatal error|SIG[A-Z]+): `)

// servingPanic begins the report of a panic that net/http has recovered from.
var servingPanic = []byte(": panic serving ")

func endsWithRemoval(log string) bool {
	file, err := os.Open(log)
	if err != nil {
		return false
	}
	defer func() { _ = file.Close() }()
	_, _ = file.Seek(-removalTailBytes, io.SeekEnd) // A shorter file is read from its start.
	tail, _ := io.ReadAll(file)                     // What cannot be read excuses nothing.
	return bytes.Contains(tail, []byte(removalText)) || bytes.Contains(tail, []byte(wipedText))
}

// firstCrash is the first line of a broker's log that tells of a crash.
func firstCrash(log string) string {
	return firstLineOf(log, func(line []byte) bool { return crashLine.Match(line) || bytes.Contains(line, servingPanic) })
}

// firstLineOf is the first line of a log whose beginning matches. It is "" without one, or without a log.
func firstLineOf(log string, matches func(line []byte) bool) string {
	file, err := os.Open(log)
	if err != nil {
		return ""
	}
	defer func() { _ = file.Close() }()
	lines := bufio.NewReader(file)
	for isStart := true; ; {
		line, err := lines.ReadSlice('\n')
		if isStart && matches(line) {
			return string(bytes.TrimSpace(line))
		}
		if err != nil && !errors.Is(err, bufio.ErrBufferFull) {
			return ""
		}
		isStart = err == nil
	}
}
