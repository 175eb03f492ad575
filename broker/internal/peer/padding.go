package peer

import (
	"bufio"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"time"
)

// A padding stream carries bytes without meaning, by which a node measures its link. Each request is, big endian:
//
//	length of its padding (4 bytes) | length of the response (4) | the padding
//
// The response is that many bytes. Requests are answered in order.
const (
	paddingHeaderBytes = 8
	// PaddingChunkMax bounds both lengths.
	PaddingChunkMax = 1 << 20
	// paddingLifetime ends a stream, so that no node can keep another one sending. A measurement is far shorter.
	paddingLifetime = 5 * time.Second
	// paddingBufferBytes is how much is read at a time.
	paddingBufferBytes = 64 << 10
)

// Padding is the caller's end of a padding stream. One goroutine may send while another awaits.
type Padding struct {
	conn          net.Conn
	reader        *bufio.Reader
	request       []byte
	responseBytes int
}

// OpenPadding opens a stream whose requests and responses have these sizes, from 1 to PaddingChunkMax. A node of an
// earlier release hangs up, which starts the back-off of its address, so the caller first has to ask it otherwise.
func (e *Endpoint) OpenPadding(ctx context.Context, to Target, requestBytes, responseBytes int) (*Padding, error) {
	c, _, _, err := e.dial(ctx, streamPadding, to, false)
	if err != nil {
		return nil, err
	}
	request := make([]byte, paddingHeaderBytes+requestBytes)
	binary.BigEndian.PutUint32(request, uint32(requestBytes))
	binary.BigEndian.PutUint32(request[4:], uint32(responseBytes))
	reader := bufio.NewReaderSize(c, paddingBufferBytes)
	return &Padding{conn: c, reader: reader, request: request, responseBytes: responseBytes}, nil
}

// Send writes one request.
func (p *Padding) Send() error {
	_, err := p.conn.Write(p.request)
	return err
}

// Await reads one response.
func (p *Padding) Await() error {
	_, err := p.reader.Discard(p.responseBytes)
	return err
}

// Close ends the stream, and any Send or Await that waits.
func (p *Padding) Close() { _ = p.conn.Close() }

// servePadding returns when the stream ends.
func servePadding(c net.Conn) error {
	_ = c.SetDeadline(time.Now().Add(paddingLifetime))
	reader := bufio.NewReaderSize(c, paddingBufferBytes)
	var header [paddingHeaderBytes]byte
	var response []byte
	for {
		if _, err := io.ReadFull(reader, header[:]); err != nil {
			return err
		}
		requestBytes, responseBytes := binary.BigEndian.Uint32(header[:]), binary.BigEndian.Uint32(header[4:])
		if size := max(requestBytes, responseBytes); size > PaddingChunkMax {
			return fmt.Errorf("padding of %d bytes, at most %d", size, PaddingChunkMax)
		}
		if _, err := reader.Discard(int(requestBytes)); err != nil {
			return err
		}
		if len(response) < int(responseBytes) {
			response = make([]byte, responseBytes)
		}
		if _, err := c.Write(response[:responseBytes]); err != nil {
			return err
		}
	}
}
