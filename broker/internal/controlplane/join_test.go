package controlplane

import "testing"

func TestAJoinTokenLeavesUnencryptedOnlyWithConsent(t *testing.T) {
	const here, there = "127.0.0.1:7000", "192.0.2.1:7000"
	const plain, ofTLS = "ister-join-0a-secret", "ister-join-0a-secret-hash"
	for _, c := range []struct {
		token, own, seed string
		isSent           bool
	}{
		{plain, here, here, true}, {plain, there, here, true}, {plain, there, there, true}, {plain, here, there, false},
		{ofTLS, here, here, true}, {ofTLS, there, here, true}, {ofTLS, there, there, false}, {ofTLS, here, there, false},
	} {
		p := &Plane{}
		p.cfg.Endpoints.Raft = c.own
		if err := p.checkCleartext(c.token, c.seed); (err == nil) != c.isSent {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}
