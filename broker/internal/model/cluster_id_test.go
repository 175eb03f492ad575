package model

import (
	"encoding/base64"
	"testing"
)

// Java's Uuid.fromString takes 16 bytes in URL-safe base64, and nothing longer than 24 characters.
func TestNewClusterIDHasKafkasForm(t *testing.T) {
	drawn := [][16]byte{{0xfb}, {5: 0xff}, {1, 2, 3}} // The first begins with '-', the second has '_'.
	id := NewClusterID(func() (next [16]byte) {
		next, drawn = drawn[0], drawn[1:]
		return next
	})
	raw, err := base64.RawURLEncoding.DecodeString(string(id))
	if err != nil || len(id) != 22 || [16]byte(raw) != [16]byte{1, 2, 3} {
		t.Errorf("id %q: %v", id, err)
	}
}
