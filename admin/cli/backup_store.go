package cli

import (
	"github.com/ister-mq/ister/admin/backup"
	"github.com/ister-mq/ister/admin/ports"
)

const placeExample = "/mnt/backups/ister"

const placeHelp = `LOCATION is a directory, or s3://BUCKET/PREFIX with the usual AWS variables for credentials.
Another S3-compatible service is named by AWS_ENDPOINT_URL or by ?endpoint=HOST:PORT. Further
options are &region=REGION, &plain=true for a service without TLS, &anonymous=true for a public
bucket, and &sse=AES256 or &sse=aws:kms&sse-kms-key-id=KEY for server-side encryption.
Put a location with options in quotes.`

// store opens the place that the command names.
func (c *call) store() (backup.Store, error) {
	open := ports.Of(c.context).OpenBackups
	if open == nil {
		open = backup.Open
	}
	store, err := open(c.args[0])
	if err != nil {
		advice := "for example " + placeExample + ", or 's3://backups/ister?endpoint=HOST:PORT'"
		return nil, c.misuse(err.Error(), advice)
	}
	return store, nil
}
