package operate

import (
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/ister-mq/ister/internal/leaf/certs"
)

// newCA returns a CA that parent has signed, or a root, with its certificate as PEM.
func newCA(t *testing.T, name string, parent *certs.Authority) (*certs.Authority, string) {
	t.Helper()
	key, err := certs.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, NotAfter: time.Now().Add(time.Hour),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}
	if parent == nil {
		parent = &certs.Authority{Certificate: template, Key: key}
	}
	signed, err := x509.CreateCertificate(rand.Reader, template, parent.Certificate, key.Public(), parent.Key)
	if err != nil {
		t.Fatal(err)
	}
	certificate, err := x509.ParseCertificate(signed)
	if err != nil {
		t.Fatal(err)
	}
	text, err := certs.Encode(nil, certificate)
	if err != nil {
		t.Fatal(err)
	}
	return &certs.Authority{Certificate: certificate, Key: key}, string(text)
}

func TestClientsGetTheCAUpToItsRoot(t *testing.T) {
	rootCA, root := newCA(t, "root", nil)
	middleCA, middle := newCA(t, "middle", rootCA)
	ownCA, own := newCA(t, "own", middleCA)
	_, foreign := newCA(t, "foreign", nil)
	text, err := certs.Encode(ownCA.Key, ownCA.Certificate)
	if err != nil {
		t.Fatal(err)
	}
	withKey := string(text)
	for name, one := range map[string]struct{ bundle, beside string }{
		"upwards":           {withKey + middle + root, ""},
		"downwards":         {root + middle + withKey, ""},
		"with a foreign CA": {foreign + middle + withKey + root, ""},
		"as cert-manager":   {withKey + middle, root},
		"the root twice":    {withKey + middle + root, root + foreign},
	} {
		o := &operator{settings: settings{set: "ister", caSecret: "own/ca.pem"}, kube: newKubernetes(t)}
		encode := func(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) }
		err := o.kube.keep(t.Context(), secrets, map[string]any{
			"apiVersion": "v1", "kind": "Secret", "metadata": map[string]any{"name": "own", "namespace": "apps"},
			"data": map[string]any{"ca.pem": encode(one.bundle), "ca.crt": encode(one.beside)},
		})
		if err == nil {
			err = o.readAuthority(t.Context())
		}
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		published, err := o.kube.in(configMaps).Get(t.Context(), "ister-ca", metav1.GetOptions{})
		if err != nil {
			t.Fatal(err)
		}
		if got, _, err := unstructured.NestedString(published.Object, "data", "ca.crt"); got != own+middle+root {
			t.Errorf("%s: clients get %s%v", name, got, err)
		}
		if o.access.authority.Key == nil {
			t.Errorf("%s: the operator cannot sign its own certificate", name)
		}
	}
}
