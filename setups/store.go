package setups

// RemoteStore is where brokers keep the old records of tiered topics.
type RemoteStore struct {
	// Location is the value of --remote-store: a directory or an s3:// address, as this machine reaches it.
	Location string
	// Env has the credentials, each as NAME=VALUE. The brokers inherit no other AWS_ variable.
	Env []string
}

// StoreUser is a Cluster whose brokers can have a remote store.
type StoreUser interface {
	// UseStore gives every broker the store, also those that start later. It is called before Form.
	UseStore(RemoteStore)
}
