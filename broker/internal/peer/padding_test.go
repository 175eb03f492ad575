package peer

import (
	"encoding/binary"
	"errors"
	"io"
	"net"
	"os"
	"strings"
	"testing"
	"testing/synctest"
)

func TestPaddingIsBoundedInSizeAndTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		exchange := func(responseBytes uint32) (received int64, ended error) {
			caller, acceptor := net.Pipe()
			served := make(chan error)
			go func() {
				err := servePadding(acceptor)
				_ = acceptor.Close()
				served <- err
			}()
			if _, err := caller.Write(binary.BigEndian.AppendUint32(make([]byte, 4), responseBytes)); err != nil {
				t.Fatal(err)
			}
			received, _ = io.Copy(io.Discard, caller)
			return received, <-served
		}
		if got, err := exchange(PaddingChunkMax); got != PaddingChunkMax || !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("the largest chunk: %d bytes, then %v", got, err)
		}
		if got, err := exchange(PaddingChunkMax + 1); got != 0 || !strings.Contains(err.Error(), "at most") {
			t.Errorf("a larger one: %d bytes, then %v", got, err)
		}
	})
}
