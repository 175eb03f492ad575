// Package ports lets the simulator and scenarios run commands of the admin CLI on their own cluster, network and storage.
package ports

import (
	"context"
	"net"

	"github.com/ister-mq/ister/admin/backup"
	"github.com/ister-mq/ister/admin/client"
)

// Ports are what a command reaches outside its process. A nil field stands for the operating system's.
type Ports struct {
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// OpenBackups opens a backup location.
	OpenBackups func(location string) (backup.Store, error)
	// Cluster has the endpoints and the login, and overrides flags, the environment and contexts.
	Cluster *client.Options
}

type key struct{}

// With returns a context whose commands use the ports.
func With(ctx context.Context, p Ports) context.Context { return context.WithValue(ctx, key{}, p) }

// Of returns the ports of a context.
func Of(ctx context.Context) Ports {
	p, _ := ctx.Value(key{}).(Ports)
	return p
}
