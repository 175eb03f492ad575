package process

import "github.com/ister-mq/ister/setups"

// OpenGateways implements setups.GatewayOpener.
func (c *cluster) OpenGateways(choice setups.GatewayChoice) { c.gateways = choice }

// openGateways gives a broker the optional ports that are chosen: where its place has them, else on free ports.
func (b *broker) openGateways(choice setups.GatewayChoice, placed setups.Gateways, ports *setups.Ports) error {
	b.Gateways = placed
	for _, port := range []struct {
		flag    string
		isOn    bool
		address *string
	}{
		{"--schema-registry-addr", choice.SchemaRegistry, &b.Gateways.SchemaRegistry},
		{"--http-addr", choice.HTTP, &b.Gateways.HTTP},
		{"--mqtt-addr", choice.MQTTRules != "", &b.Gateways.MQTT},
	} {
		if port.isOn && *port.address == "" {
			at, err := ports.TakeAddresses(1)
			if err != nil {
				return err
			}
			*port.address = at[0]
		}
		if *port.address != "" {
			b.set(port.flag, *port.address)
		}
	}
	if choice.MQTTRules != "" {
		b.set("--mqtt-rules", choice.MQTTRules)
	}
	return nil
}
