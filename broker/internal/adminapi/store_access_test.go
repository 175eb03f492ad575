package adminapi_test

import (
	"testing"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/adminv1/adminv1connect"
	"github.com/ister-mq/ister/admin/client"
)

// These nodes have no tiered storage, so a request that is allowed is invalid, and no location is opened.
func TestOnlyAnAdminNamesTheEndpointOfAStore(t *testing.T) {
	c, tokens := closed(t)
	for _, try := range []struct{ user, location, want string }{
		{"operator", "s3://bucket/ister", "INVALID_ARGUMENT"},
		{"operator", "s3://bucket/ister?endpoint=minio.invalid", "NOT_AUTHORIZED"},
		{"root", "s3://bucket/ister?endpoint=minio.invalid", "INVALID_ARGUMENT"},
	} {
		store := client.Service(c.as(client.Options{Token: tokens[try.user]}, 2), adminv1connect.NewStoreServiceClient)
		_, err := store.ListStoredTopics(t.Context(), &adminv1.ListStoredTopicsRequest{Location: try.location})
		if !client.IsReason(err, try.want) {
			t.Errorf("%+v: got %v", try, err)
		}
	}
}
