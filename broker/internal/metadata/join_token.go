package metadata

import (
	"crypto/sha256"
	"crypto/subtle"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

func init() {
	registerCommand(&CreateJoinToken{}, "create_join_token")
	registerCommand(&RevokeJoinToken{}, "revoke_join_token")
	registerRecord(&JoinTokenChanged{}, "join_token_changed")
	registerRecord(&JoinTokenRemoved{}, "join_token_removed")
}

// JoinToken lets nodes join by themselves. The metadata has the hash of its secret only.
type JoinToken struct {
	ID        string         `json:"id"`
	Hash      []byte         `json:"hash"` // SHA-256 of the secret
	CreatedAt time.Time      `json:"created_at"`
	ExpiresAt time.Time      `json:"expires_at"`
	Actor     string         `json:"actor,omitempty"`
	Uses      int            `json:"uses"` // that are left
	Nodes     []model.NodeID `json:"nodes,omitempty"`
}

const (
	// joinTokensMax bounds the tokens that are good at the same time.
	joinTokensMax = 100
	// joinUsesMax bounds the nodes that one token lets in.
	joinUsesMax = 1000
	// joinValidMax bounds how long a token is good.
	joinValidMax = 30 * 24 * time.Hour
)

// JoinProof is what a joining node shows: a token's id, and the hash of the secret it has.
type JoinProof struct {
	ID   string `json:"id"`
	Hash []byte `json:"hash"`
}

const joinTokenPrefix = "ister-join-"

// JoinTokenText is the text of a token with this id and secret. Authority is the hash of the CA by
// which a node knows the cluster; "" in a cluster that speaks no TLS.
func JoinTokenText(id, secret, authority string) string {
	text := joinTokenPrefix + id + "-" + secret
	if authority != "" {
		text += "-" + authority
	}
	return text
}

// AuthorityOf is the hash of the CA in a token's text; "" when there is none.
func AuthorityOf(token string) string {
	parts := strings.Split(strings.TrimPrefix(strings.TrimSpace(token), joinTokenPrefix), "-")
	if len(parts) != 3 {
		return ""
	}
	return parts[2]
}

// HashJoinSecret is what the metadata keeps of a secret, which is long and random.
func HashJoinSecret(secret string) []byte {
	sum := sha256.Sum256([]byte(secret))
	return sum[:]
}

// ProofOf reads a token's text.
func ProofOf(token string) (*JoinProof, error) {
	rest, known := strings.CutPrefix(strings.TrimSpace(token), joinTokenPrefix)
	id, secret, whole := strings.Cut(rest, "-")
	secret, _, _ = strings.Cut(secret, "-") // the rest is for the node
	if !known || !whole || id == "" || secret == "" {
		return nil, refusal.New(refusal.JoinTokenInvalid, "join token", "what was given is no join token", "give the whole line that `cluster join-tokens create` printed")
	}
	return &JoinProof{ID: id, Hash: HashJoinSecret(secret)}, nil
}

// CreateJoinToken makes a token with which nodes can join by themselves.
type CreateJoinToken struct {
	Token JoinToken `json:"token"`
}

func (c *CreateJoinToken) decide(im *Image, env Env) (Decision, error) {
	t := c.Token
	t.CreatedAt, t.Nodes = env.Now, nil
	valid := t.ExpiresAt.Sub(env.Now)
	switch {
	case t.ID == "" || len(t.Hash) == 0:
		return Decision{}, refusal.New(refusal.InvalidArgument, "token", "a token needs an id and a hash", "")
	case im.JoinTokens[t.ID] != nil:
		return Decision{}, refusal.New(refusal.InvalidArgument, t.ID, "there is a token with this id", "repeat the request")
	case valid <= 0 || valid > joinValidMax:
		return Decision{}, refusal.New(refusal.InvalidArgument, "expires_in", fmt.Sprintf("the token would be good for %v, expected up to %v", valid.Round(time.Second), joinValidMax), "")
	case t.Uses < 1 || t.Uses > joinUsesMax:
		return Decision{}, refusal.New(refusal.InvalidArgument, "uses", fmt.Sprintf("uses is %d, expected 1 to %d", t.Uses, joinUsesMax), "")
	}
	var d Decision
	live := 0
	for _, id := range slices.Sorted(maps.Keys(im.JoinTokens)) {
		if env.Now.Before(im.JoinTokens[id].ExpiresAt) {
			live++
			continue
		}
		d.Records = append(d.Records, &JoinTokenRemoved{ID: id})
	}
	if live >= joinTokensMax {
		return Decision{}, refusal.New(refusal.Overloaded, "join tokens", fmt.Sprintf("%d tokens are good at present, which is the most there may be", live), "revoke those that are not needed: see `cluster join-tokens list`")
	}
	d.Records = append(d.Records, &JoinTokenChanged{Token: &t})
	return d, nil
}

// RevokeJoinToken ends a token. Nodes that have joined with it stay.
type RevokeJoinToken struct {
	ID string `json:"id"`
}

func (c *RevokeJoinToken) decide(im *Image, _ Env) (Decision, error) {
	if im.JoinTokens[c.ID] == nil {
		return Decision{}, refusal.New(refusal.JoinTokenNotFound, c.ID, fmt.Sprintf("there is no join token %q", c.ID), "see `cluster join-tokens list`")
	}
	return Decision{Records: []Record{&JoinTokenRemoved{ID: c.ID}}}, nil
}

// useToken is the token after one more node has joined with it. Every reason to say no sounds the
// same, so that nobody learns which tokens there are.
func (im *Image) useToken(proof *JoinProof, by model.NodeID, now time.Time) (*JoinToken, error) {
	t := im.JoinTokens[proof.ID]
	if !t.accepts(proof, now) || t.Uses < 1 {
		return nil, refusal.New(refusal.JoinTokenInvalid, "join token", "the join token is unknown, used up, revoked or too old",
			"make a new one with `cluster join-tokens create`, and put it into the file that --join-token-file names")
	}
	used := *t
	used.Uses--
	used.Nodes = append(slices.Clone(t.Nodes), by)
	return &used, nil
}

// joinedWith reports whether a node has joined with this token before. It may then repeat its request, although
// the token is used up.
func (im *Image) joinedWith(proof *JoinProof, incarnation model.Incarnation, now time.Time) bool {
	t := im.JoinTokens[proof.ID]
	return t.accepts(proof, now) && slices.ContainsFunc(t.Nodes, func(id model.NodeID) bool {
		return im.Nodes[id] != nil && im.Nodes[id].Incarnation == incarnation
	})
}

// accepts reports whether the token exists, has the secret of the proof and has not expired.
func (t *JoinToken) accepts(proof *JoinProof, now time.Time) bool {
	return t != nil && subtle.ConstantTimeCompare(t.Hash, proof.Hash) == 1 && now.Before(t.ExpiresAt)
}

// JoinTokenChanged is a new token, or one that was used.
type JoinTokenChanged struct {
	Token *JoinToken `json:"token"`
}

func (r *JoinTokenChanged) apply(d *draft) {
	own(&d.tokens, &d.image.JoinTokens)[r.Token.ID] = r.Token
}

// JoinTokenRemoved is a token that was revoked or is too old.
type JoinTokenRemoved struct {
	ID string `json:"id"`
}

func (r *JoinTokenRemoved) apply(d *draft) { delete(own(&d.tokens, &d.image.JoinTokens), r.ID) }
