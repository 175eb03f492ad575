package setups

// Gateways are the addresses of a broker's optional ports; "" for those that are off.
type Gateways struct {
	SchemaRegistry string `json:"schema_registry,omitempty"`
	HTTP           string `json:"http,omitempty"`
	MQTT           string `json:"mqtt,omitempty"`
}

// GatewayChoice says which optional ports are on.
type GatewayChoice struct {
	SchemaRegistry, HTTP bool
	// MQTTRules switches the MQTT port on. It is the value of --mqtt-rules.
	MQTTRules string
}

// GatewayOpener is a Cluster whose brokers can have optional ports.
type GatewayOpener interface {
	// OpenGateways gives every broker these ports, also those that start later. It is called before Form.
	OpenGateways(GatewayChoice)
}
