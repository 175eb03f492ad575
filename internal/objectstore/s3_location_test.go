package objectstore

import (
	"net/http"
	"strings"
	"testing"
	"time"
)

// With a region and keys at hand, presigning shows a request's host without sending anything.
func TestAmazonIsCalledByTheKindOfNameThatWasChosen(t *testing.T) {
	const ipv4, dual = "s3.eu-west-1.amazonaws.com", "s3.dualstack.eu-west-1.amazonaws.com"
	for _, c := range []struct{ option, variable, value, want string }{
		{"", "AWS_USE_DUALSTACK_ENDPOINT", "", dual},
		{"", "AWS_USE_DUALSTACK_ENDPOINT", "false", ipv4},
		{"", "AWS_CONFIG_FILE", tempFile(t, "[default]\nuse_dualstack_endpoint = false\n"), ipv4},
		{"", "AWS_ENDPOINT_URL", "https://" + ipv4, ipv4},
		{"&endpoint=" + ipv4, "AWS_USE_DUALSTACK_ENDPOINT", "", ipv4},
		{"&endpoint=" + dual, "AWS_USE_DUALSTACK_ENDPOINT", "false", dual},
	} {
		setAWS(t, someKeys)
		t.Setenv(c.variable, c.value)
		client := openRemote(t, "s3://backups?region=eu-west-1"+c.option).(*bucket).client
		got, err := client.PresignedGetObject(t.Context(), "backups", "x", time.Minute, nil)
		if err != nil || got.Host != "backups."+c.want {
			t.Errorf("%+v: got %v, %v", c, got, err)
		}
	}
}

func TestEveryUploadMeetsAPolicyThatDemandsEncryption(t *testing.T) {
	const header, key = "X-Amz-Server-Side-Encryption", "arn:aws:kms:r:1:key/k"
	setAWS(t, someKeys)
	for options, demanded := range map[string]string{
		"&sse=AES256": "AES256", "&sse=aws:kms": "aws:kms", "&sse=aws:kms&sse-kms-key-id=" + key: "aws:kms" + key,
	} {
		place := "s3://backups?region=r&endpoint=" + fakeService(t, func(w http.ResponseWriter, r *http.Request) bool {
			hasHeaders := r.Header.Get(header)+r.Header.Get(header+"-Aws-Kms-Key-Id") == demanded
			isRefused := hasHeaders != (r.Method == http.MethodPut) // S3 refuses a read that has them.
			if isRefused {
				w.WriteHeader(http.StatusForbidden)
			}
			return isRefused
		})
		expectFailure(t, openRemote(t, place).Put(t.Context(), "x", []byte("x")), Denied, "option sse")
		for _, use := range []purpose{forBackups, forBrokers} {
			store, err := open(place+options, use)
			mustWork(t, err)
			mustWork(t, store.Put(t.Context(), "x", []byte("x")))
			_, err = store.Get(t.Context(), "x", nil)
			mustWork(t, err)
		}
	}
	for _, options := range []string{"sse=", "sse=true", "sse-kms-key-id=k", "sse=aws:kms&sse-kms-key-id="} {
		if _, err := parseS3Location("s3://backups?"+options, profile{}); err == nil ||
			!strings.Contains(err.Error(), "aws:kms") {
			t.Errorf("%s: got %v, expected a refusal", options, err)
		}
	}
}
