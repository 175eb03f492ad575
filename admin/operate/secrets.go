package operate

import (
	"context"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/ops"
	"github.com/ister-mq/ister/internal/leaf/certs"
)

const (
	// tokenKey is the join token's key in its Secret.
	tokenKey = "token"
	// tokenLook is how often the join token is looked at. It is replaced daily and good for a week, so that a pod
	// that waits long still has a good one.
	tokenLook  = time.Minute
	tokenFresh = 24 * time.Hour
	tokenValid = 7 * 24 * time.Hour
	tokenUses  = 1000
	// tokenMadeAnnotation says when the token was made.
	tokenMadeAnnotation = "ister-mq.io/made"
)

// keepToken has a good join token in the Secret, which further brokers join with.
func (o *operator) keepToken(ctx context.Context, now look) error {
	if time.Since(o.tokenAt) < tokenLook {
		return nil
	}
	good, err := o.tokenIsGood(ctx, now)
	if err != nil {
		return err
	}
	if !good {
		made, err := ops.CreateJoinToken.Call(ctx, now.client, ops.JoinTokenInput{Valid: tokenValid, Uses: tokenUses})
		if err != nil {
			return fmt.Errorf("make a join token: %w", err)
		}
		err = o.kube.keep(ctx, secrets, map[string]any{
			"apiVersion": "v1", "kind": "Secret", "type": "Opaque",
			"metadata": map[string]any{
				"name": o.joinSecret, "namespace": o.kube.namespace, "ownerReferences": o.owner(now.set),
				"annotations": map[string]any{tokenMadeAnnotation: time.Now().UTC().Format(time.RFC3339)},
			},
			"stringData": map[string]any{tokenKey: made.GetToken()},
		})
		if err != nil {
			return err
		}
	}
	o.tokenAt = time.Now()
	return nil
}

func (o *operator) tokenIsGood(ctx context.Context, now look) (bool, error) {
	secret, err := o.kube.in(secrets).Get(ctx, o.joinSecret, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("read Secret %s: %w", o.joinSecret, err)
	}
	made, err := time.Parse(time.RFC3339, secret.GetAnnotations()[tokenMadeAnnotation])
	if err != nil || time.Since(made) > tokenFresh {
		return false, nil //nolint:nilerr // without a date it is replaced
	}
	text, err := dataOf(secret, tokenKey)
	if err != nil {
		return false, err
	}
	known, err := now.client.Cluster.ListJoinTokens(ctx, &adminv1.ListJoinTokensRequest{})
	if err != nil {
		return false, fmt.Errorf("list the join tokens: %w", err)
	}
	for _, t := range known.GetTokens() {
		if strings.Contains(string(text), "-"+t.GetId()+"-") {
			return !t.GetExpired() && t.GetUsesLeft() > 0, nil
		}
	}
	return false, nil
}

// owner has Kubernetes delete an object together with the StatefulSet.
func (o *operator) owner(set *unstructured.Unstructured) []any {
	return []any{map[string]any{"apiVersion": "apps/v1", "kind": "StatefulSet", "name": o.set, "uid": string(set.GetUID())}}
}

// readAuthority reads the CA of the brokers, and makes one at the first start where that is wanted. The volumes
// outlive the StatefulSet, so the CA does, too.
func (o *operator) readAuthority(ctx context.Context) error {
	if o.caSecret == "" || o.access.authority != nil {
		return nil
	}
	name, key, _ := strings.Cut(o.caSecret, "/")
	text, err := o.kube.secret(ctx, name, key)
	if err != nil {
		return err
	}
	if text == nil && !o.makeCA {
		return fmt.Errorf("there is no Secret %s with the key %s yet", name, key)
	}
	if text == nil {
		authority, err := certs.NewAuthority(time.Now(), certs.AuthorityValid)
		if err != nil {
			return fmt.Errorf("make a CA: %w", err)
		}
		if text, err = certs.EncodeAuthorities([]*certs.Authority{authority}); err != nil {
			return fmt.Errorf("make a CA: %w", err)
		}
		_, err = o.kube.in(secrets).Create(ctx, &unstructured.Unstructured{Object: map[string]any{
			"apiVersion": "v1", "kind": "Secret", "type": "Opaque",
			"metadata":   map[string]any{"name": name, "namespace": o.kube.namespace},
			"stringData": map[string]any{key: string(text)},
		}}, metav1.CreateOptions{})
		if err != nil { // also when another operator was faster: the next look finds its CA
			return fmt.Errorf("write Secret %s: %w", name, err)
		}
	}
	authority, err := certs.DecodeAuthority(text)
	if err != nil {
		return fmt.Errorf("read Secret %s: %w", name, err)
	}
	public, err := o.publicChain(ctx, name, authority)
	if err != nil {
		return err
	}
	// For clients and Prometheus, which must not see the key.
	err = o.kube.keep(ctx, configMaps, map[string]any{
		"apiVersion": "v1", "kind": "ConfigMap", "metadata": map[string]any{"name": o.set + "-ca", "namespace": o.kube.namespace},
		"data": map[string]any{"ca.crt": string(public)},
	})
	if err != nil {
		return err
	}
	o.access.authority = authority
	return nil
}

// publicChain returns the CA and those above it as PEM, since OpenSSL trusts no chain without its root. cert-manager
// keeps the root apart from the chain, under the Secret's key ca.crt.
func (o *operator) publicChain(ctx context.Context, secret string, authority *certs.Authority) ([]byte, error) {
	text, err := o.kube.secret(ctx, secret, "ca.crt")
	if err != nil {
		return nil, err
	}
	var roots []*x509.Certificate
	if len(text) > 0 {
		if _, roots, err = certs.Decode(text); err != nil {
			return nil, fmt.Errorf("read ca.crt of Secret %s: %w", secret, err)
		}
	}
	issuers := certs.Issuers(authority.Certificate, slices.Concat(authority.Issuers, roots))
	return certs.Encode(nil, append([]*x509.Certificate{authority.Certificate}, issuers...)...)
}
