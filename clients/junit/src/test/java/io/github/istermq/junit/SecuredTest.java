package io.github.istermq.junit;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.Config;
import org.apache.kafka.common.config.ConfigResource;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;

/** TLS, SASL and settings of topics. */
class SecuredTest {
  @RegisterExtension
  final IsterCluster cluster = new IsterCluster()
      .tlsClientCert()
      .sasl("SCRAM-SHA-512", "billing", "a \"b\" \\c")
      .topic("prices", 2, Map.of("cleanup.policy", "compact"));

  @Test
  void clientPropertiesReachTheCluster() throws Exception {
    cluster.createTopic("prices", 2, Map.of("retention.ms", "1000"));
    ConfigResource prices = new ConfigResource(ConfigResource.Type.TOPIC, "prices");
    try (Admin admin = Admin.create(cluster.clientProperties())) {
      Config config = admin.describeConfigs(List.of(prices)).all().get().get(prices);
      assertEquals("compact", config.get("cleanup.policy").value());
      assertEquals("1000", config.get("retention.ms").value());
    }
    assertTrue(cluster.schemaRegistryUrl().startsWith("http://127.0.0.1:"));
  }
}
