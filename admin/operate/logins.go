package operate

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/ops"
	"github.com/ister-mq/ister/internal/leaf/certs"
	"github.com/ister-mq/ister/internal/leaf/userinput"
)

// A broker with --secure and without --insecure turns away every other machine that does not log in, also before
// there is a user. The operator gets in with a certificate that it signs with the key of the CA, and makes the first
// users. So the cluster is never open.

const (
	adminUser    = "admin"
	operatorUser = "ister-operator"
	// passwordKey is the key of the admin's password in its Secret.
	passwordKey = "password"
	// certificateValid can be short, since each connection gets a new certificate.
	certificateValid = time.Hour
)

// certificate is the login of the operator.
func (a access) certificate(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
	key, err := certs.NewKey()
	if err != nil {
		return nil, fmt.Errorf("make the key of the operator: %w", err)
	}
	identity := certs.Identity{Role: certs.RoleClient, Name: operatorUser}
	signed, err := a.authority.Issue(
		certs.Request{Identity: identity, Key: key.Public(), Valid: certificateValid}, time.Now())
	if err != nil {
		return nil, err
	}
	pair, err := certs.Pair(key, []*x509.Certificate{signed})
	return &pair, err
}

// isLockedOut reports that the cluster refuses the caller, which waiting does not mend.
func isLockedOut(err error) bool {
	no := client.AsRefusal(err)
	return no != nil && (no.Kind == adminv1.Refusal_UNAUTHENTICATED || no.Kind == adminv1.Refusal_DENIED)
}

// keepClosed makes the first users and switches authorization on, unless it is on. Every step may be repeated.
func (o *operator) keepClosed(ctx context.Context, now look) error {
	if o.adminSecret == "" {
		return nil
	}
	found, err := now.client.Access.GetAccess(ctx, &adminv1.GetAccessRequest{})
	if err != nil {
		return fmt.Errorf("ask whether authorization is on: %w", err)
	}
	if found.GetEnabled() {
		return nil
	}
	password, err := o.adminPassword(ctx)
	if err != nil {
		return err
	}
	for _, user := range []ops.NewUser{
		{Name: operatorUser, Roles: []string{"operator"}, NoPassword: true},
		{Name: adminUser, Roles: []string{"admin"}, Password: password},
	} {
		if _, err := ops.CreateUser.Call(ctx, now.client, user); err != nil && !client.IsReason(err, "USER_EXISTS") {
			return fmt.Errorf("make the user %s: %w", user.Name, err)
		}
	}
	// Only an admin can switch it on. That also proves that the password in the Secret lets people in.
	options := o.access.options(now.addresses)
	options.User, options.Password = adminUser, password
	admin, err := client.New(options)
	if err != nil {
		return err
	}
	defer admin.Close()
	if _, err := ops.SwitchAccess.Call(ctx, admin, ops.Authorization{}); err != nil {
		return fmt.Errorf("switch authorization on as %s, with the password in Secret %s: %w",
			adminUser, o.adminSecret, err)
	}
	o.tell(ctx, now.set, "Normal", "Login",
		fmt.Sprintf("authorization is on; the password of the user %s is in Secret %s", adminUser, o.adminSecret))
	return nil
}

// adminPassword reads the Secret, or makes it where that is wanted. The users live as long as the volumes, so the
// Secret outlives the StatefulSet, too.
func (o *operator) adminPassword(ctx context.Context) (string, error) {
	text, err := o.kube.secret(ctx, o.adminSecret, passwordKey)
	if err != nil {
		return "", err
	}
	if password := strings.TrimRight(string(text), "\r\n"); password != "" {
		if err := userinput.CheckSecret(password); err != nil {
			return "", fmt.Errorf("the key %s of Secret %s: %w", passwordKey, o.adminSecret, err)
		}
		return password, nil
	}
	if !o.makeAdminSecret {
		return "", fmt.Errorf("there is no Secret %s with the key %s yet; nobody can log in until you create it",
			o.adminSecret, passwordKey)
	}
	password := rand.Text()
	_, err = o.kube.in(secrets).Create(ctx, &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": "v1", "kind": "Secret", "type": "Opaque",
		"metadata": map[string]any{"name": o.adminSecret, "namespace": o.kube.namespace},
		"data":     map[string]any{passwordKey: base64.StdEncoding.EncodeToString([]byte(password))},
	}}, metav1.CreateOptions{})
	if err != nil {
		return "", fmt.Errorf("write Secret %s: %w", o.adminSecret, err)
	}
	return password, nil
}
