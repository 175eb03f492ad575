package node

import (
	"net"
	"net/http"
	"strings"

	registrycoordinator "github.com/ister-mq/ister/broker/internal/registry/coordinator"
	"github.com/ister-mq/ister/broker/internal/registry/rest"
)

func init() {
	onStart(func(n *Node) func() {
		n.schemas = registrycoordinator.Start(registrycoordinator.Config{
			Control: n.control, Log: n.data, Peers: n.endpoint, Logger: n.logger,
		})
		n.standbys.UseRegistry(n.schemas)
		return n.schemas.Close
	})
	onPort(portSchemaRegistry, func(n *Node, l net.Listener) func() {
		n.serveGatewayHTTP(l, n.schemaRegistry())
		return nil
	})
}

func (n *Node) schemaRegistry() http.Handler {
	return rest.Handler{Registry: n.schemas, Gateway: n.gateway, Logger: n.logger}
}

// schemaRegistryPath is where the admin port serves the registry, so that tools need no other address.
const schemaRegistryPath = "/schema-registry"

func (n *Node) withSchemaRegistry(admin http.Handler) http.Handler {
	registry := http.StripPrefix(schemaRegistryPath, n.schemaRegistry())
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, schemaRegistryPath+"/") || r.URL.Path == schemaRegistryPath {
			registry.ServeHTTP(w, r)
		} else {
			admin.ServeHTTP(w, r)
		}
	})
}
