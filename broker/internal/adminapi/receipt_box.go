package adminapi

import (
	"bytes"
	"compress/flate"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/text"
)

// binding ties a receipt to one request of one caller.
type binding struct {
	// Request is a digest of the method and its arguments, and Login one of what the caller has shown.
	Request string `json:"request"`
	Login   string `json:"login"`
	// Principal is empty for a caller whose login has failed.
	Principal string `json:"principal"`
}

// covers reports whether a later attempt is the same request of the same caller. Its token may have been renewed
// meanwhile, or the request itself may have ended its login.
func (b binding) covers(later binding) bool {
	return b.Request == later.Request && (b.Principal == later.Principal || b.Login == later.Login)
}

// receiptContent is what Receipt.Sealed holds: a refusal, or else an answer in protobuf or a plan in JSON.
type receiptContent struct {
	binding
	Refusal *refusal.Refusal `json:"refusal,omitempty"`
	Basis   basis            `json:"basis,omitempty"` // of a plan
	body    []byte
	isPlan  bool
}

// replayed is a response of any type. Connect sends whatever Any returns.
type replayed struct {
	*connect.Response[struct{}]
	message proto.Message
}

func (r replayed) Any() any { return r.message }

// response is the answer as the handler of a method had returned it.
func (c *receiptContent) response(spec connect.Spec) (connect.AnyResponse, error) {
	output := spec.Schema.(protoreflect.MethodDescriptor).Output()
	messageType, err := protoregistry.GlobalTypes.FindMessageByName(output.FullName())
	if err != nil {
		return nil, fmt.Errorf("read the receipt: %w", err)
	}
	message := messageType.New().Interface()
	if err := proto.Unmarshal(c.body, message); err != nil {
		return nil, fmt.Errorf("read the receipt: %w", err)
	}
	text.DecodeMessage(message)
	return replayed{connect.NewResponse(&struct{}{}), message}, nil
}

// errAnswerNotKept stands in for an answer that no receipt can hold.
func errAnswerNotKept(why string) *refusal.Refusal {
	return refusal.New(refusal.OutcomeUnknown, "request id", "the request was handled, and its answer was not kept: "+why,
		"look at the present state")
}

// receiptBox encrypts the receipts of one request. An answer may hold a password or a token, and so may the request
// that a digest is of. The metadata never has the request id, so that its files and snapshots give neither away.
type receiptBox struct {
	id string
	// key finds the receipt in the metadata.
	key  string
	aead cipher.AEAD
}

func newReceiptBox(id string) receiptBox {
	b := receiptBox{id: id}
	b.key = b.digest("key")
	block, _ := aes.NewCipher(b.derive("seal"))     // fails only for a key of the wrong size
	b.aead, _ = cipher.NewGCMWithRandomNonce(block) // fails only for another cipher than AES
	return b
}

func (b receiptBox) derive(parts ...string) []byte {
	mac := hmac.New(sha256.New, []byte(b.id))
	for _, part := range parts {
		_, _ = fmt.Fprintf(mac, "%d:%s", len(part), part) // never fails
	}
	return mac.Sum(nil)
}

func (b receiptBox) digest(parts ...string) string {
	return base64.RawURLEncoding.EncodeToString(b.derive(parts...)[:16])
}

// The first byte of the clear text says how the rest is stored. The rest is a line of JSON, and then the body.
const (
	storedPlain    = 'p'
	storedDeflated = 'd'

	// deflateAbove is the size from which compression is worth its memory.
	deflateAbove = 4 << 10
)

// seal encrypts a content. A result that is too large gives way to a refusal that says so. A plan that is too large
// stays so, and the controller refuses it before the request has an effect.
func (b receiptBox) seal(content receiptContent) []byte {
	head, _ := json.Marshal(content) // of strings and numbers
	plain := append(append(head, '\n'), content.body...)
	stored := bytes.NewBuffer([]byte{storedPlain})
	if len(plain) <= deflateAbove {
		stored.Write(plain)
	} else {
		stored.Bytes()[0] = storedDeflated
		w, _ := flate.NewWriter(stored, flate.BestSpeed) // fails only for a wrong level
		_, _ = w.Write(plain)                            // into memory
		_ = w.Close()
	}
	sealed := b.aead.Seal(nil, nil, stored.Bytes(), nil)
	if len(sealed) > metadata.ReceiptBytesMax && !content.isPlan {
		why := fmt.Sprintf("it has %d bytes", len(plain))
		return b.seal(receiptContent{binding: content.binding, Refusal: errAnswerNotKept(why)})
	}
	return sealed
}

func (b receiptBox) open(sealed []byte) (*receiptContent, error) {
	stored, err := b.aead.Open(nil, nil, sealed, nil)
	if err != nil {
		return nil, fmt.Errorf("decrypt the receipt: %w", err)
	}
	plain, isDeflated := bytes.CutPrefix(stored, []byte{storedDeflated})
	if !isDeflated {
		plain = bytes.TrimPrefix(stored, []byte{storedPlain})
	} else if plain, err = io.ReadAll(flate.NewReader(bytes.NewReader(plain))); err != nil {
		return nil, fmt.Errorf("inflate the receipt: %w", err)
	}
	head, body, _ := bytes.Cut(plain, []byte{'\n'})
	content := &receiptContent{body: body}
	if err := json.Unmarshal(head, content); err != nil {
		return nil, fmt.Errorf("read the receipt: %w", err)
	}
	return content, nil
}
