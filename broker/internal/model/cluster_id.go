package model

import (
	"encoding/base64"
	"strings"
)

// NewClusterID makes an id in Kafka's form: a UUID as 22 characters of base64, which Java's Uuid.fromString parses. It
// draws until the id has only letters and digits, since it is the host name in certificates and an argument of tools.
func NewClusterID(newUUID func() [16]byte) ClusterID {
	for {
		id := newUUID()
		if text := base64.RawURLEncoding.EncodeToString(id[:]); !strings.ContainsAny(text, "-_") {
			return ClusterID(text)
		}
	}
}
