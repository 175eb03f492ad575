package kafka

import "errors"

// No broker runs on Windows, whose sockets cannot be read and written in this way.

func receive(uintptr, []byte) (int, error) { return 0, errors.ErrUnsupported }

func send(uintptr, []byte) (int, error) { return 0, errors.ErrUnsupported }
