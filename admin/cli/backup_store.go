package cli

import "github.com/ister-mq/ister/admin/backup"

const placeExample = "/mnt/backups/ister"

const placeHelp = `PLACE is a directory, or s3://BUCKET/PREFIX with the usual AWS variables for credentials.
Other S3-compatible services are named by ?endpoint=HOST:PORT, and &plain=true for one
without TLS.`

// store opens the place that the command names.
func (c *call) store() (backup.Store, error) {
	store, err := backup.Open(c.args[0])
	if err != nil {
		return nil, &usageError{message: err.Error(), advice: "for example " + placeExample, command: c.command.CommandPath()}
	}
	return store, nil
}
