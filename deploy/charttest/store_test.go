package charttest

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
)

// mounted returns the volume that the broker has at a path.
func mounted(pod corev1.PodSpec, path string) corev1.Volume {
	for _, mount := range pod.Containers[0].VolumeMounts {
		for _, volume := range pod.Volumes {
			if mount.MountPath == path && volume.Name == mount.Name {
				return volume
			}
		}
	}
	return corev1.Volume{}
}

func TestBrokersAloneGetTheBucketAndItsCredentials(t *testing.T) {
	pod := newInstall().accepted(t, sets["a bucket"]).set.Spec.Template.Spec
	broker := pod.Containers[0]
	if !slices.Contains(broker.Args, "--remote-store=s3://records/shop?endpoint=minio:9000&region=r") {
		t.Errorf("the location is not among %q", broker.Args)
	}
	var got []string
	for _, env := range broker.Env {
		if from := env.ValueFrom; from != nil && from.SecretKeyRef != nil && from.SecretKeyRef.Key == env.Name {
			got = append(got, env.Name+" from "+from.SecretKeyRef.Name)
		} else if strings.HasPrefix(env.Name, "AWS_") {
			got = append(got, env.Name+"="+env.Value)
		}
	}
	want := []string{
		"AWS_ACCESS_KEY_ID from 2026", "AWS_SECRET_ACCESS_KEY from 2026", "AWS_CA_BUNDLE=/run/ister-store/ca.crt",
	}
	if ca := mounted(pod, "/run/ister-store").Secret; !slices.Equal(got, want) || ca == nil || ca.SecretName != "true" {
		t.Errorf("got %q and the CA %v, expected %q", got, ca, want)
	}
	for _, o := range render(t, sets["a bucket"]) {
		if bytes.Contains(o.YAML, []byte("role-arn")) != (o.Kind == "ServiceAccount" && o.Name == "ister-broker") {
			t.Errorf("the brokers' account alone must have the role, got\n%s", o.YAML)
		}
	}
}

func TestSharedVolumeIsTheStore(t *testing.T) {
	pod := newInstall().accepted(t, sets["a shared volume"]).set.Spec.Template.Spec
	claim, args := mounted(pod, "/remote").PersistentVolumeClaim, pod.Containers[0].Args
	if claim == nil || claim.ClaimName != "no" || !slices.Contains(args, "--remote-store=/remote/ister") {
		t.Errorf("got the claim %v and %q", claim, args)
	}
}

func TestWrongStoresAreRefused(t *testing.T) {
	for text, words := range map[string]string{
		`{remoteStore: {location: /data/store}}`:                      "location", // Each pod would have its own.
		`{remoteStore: {location: "s3://key:secret@records"}}`:        "location",
		`{remoteStore: {location: "s3://records", existingClaim: a}}`: "one of them",
		`{remoteStore: {credentialsSecret: keys}}`:                    "without a bucket",
		`{settings: {remote_store: /data/store}}`:                     "remote_store",
	} {
		if _, err := newInstall().render(valuesOf(t, text)); err == nil || !strings.Contains(err.Error(), words) {
			t.Errorf("%s: got %v, expected an error about %s", text, err, words)
		}
	}
	// The values of an older release have no such key (helm upgrade --reuse-values).
	newInstall().accepted(t, `{remoteStore: null}`)
}
