package objectstore

import (
	"bufio"
	"bytes"
	"encoding/xml"
	"fmt"
	"io"
	"net/http"
)

// documentStartBytes is how much of a body is searched for the root element of an XML document.
const documentStartBytes = 512

// strictTransport turns responses that have status 200 but are not a success into errors. S3 sends an error document
// after that status when a request fails late, and a proxy may send a page of its own. The client would take either for
// a finished upload, an empty listing or the object.
type strictTransport struct{ next http.RoundTripper }

func (t strictTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := t.next.RoundTrip(request)
	if err != nil || response.StatusCode != http.StatusOK {
		return response, err
	}
	isListing := request.URL.Query().Has("list-type")
	if request.Method == http.MethodGet && !isListing && response.Header.Get("ETag") != "" {
		return response, nil // It is the object, whatever that looks like.
	}
	body := bufio.NewReaderSize(response.Body, documentStartBytes)
	start, err := body.Peek(documentStartBytes)
	if err != nil && err != io.EOF && request.Method != http.MethodGet { // A reader meets the error itself.
		_ = response.Body.Close() // The error of the read says more.
		return nil, err
	}
	response.Body = struct {
		io.Reader
		io.Closer
	}{body, response.Body}
	switch root := rootElement(start); {
	case root == "Error":
		response.StatusCode = http.StatusInternalServerError
	case isListing && root != "ListBucketResult":
		_ = response.Body.Close() // Nothing more of it is needed.
		return nil, fmt.Errorf("got %.40q with status 200, expected a listing", start)
	}
	return response, nil
}

// rootElement names the first element of what begins as an XML document, and is empty for anything else.
func rootElement(start []byte) string {
	start = bytes.TrimSpace(bytes.TrimPrefix(start, []byte("\ufeff")))
	if !bytes.HasPrefix(start, []byte("<")) {
		return ""
	}
	for decoder := xml.NewDecoder(bytes.NewReader(start)); ; {
		token, err := decoder.RawToken()
		if err != nil {
			return ""
		}
		if element, isElement := token.(xml.StartElement); isElement {
			return element.Name.Local
		}
	}
}
