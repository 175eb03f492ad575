package conformance;

import conformance.Protocol.Lacks;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import org.apache.kafka.clients.consumer.Consumer;
import org.apache.kafka.clients.consumer.ConsumerConfig;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.Producer;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** Makes clients that connect as the environment says, and otherwise keep Kafka's defaults. */
final class Clients {
  static final Duration POLL = Duration.ofMillis(100);

  private final Map<String, Object> common = new HashMap<>();

  Clients(String brokers) throws IOException {
    common.put("bootstrap.servers", brokers);
    String authority = System.getenv("CONFORMANCE_CA");
    if (authority != null) {
      common.put("security.protocol", "SSL");
      common.put("ssl.truststore.type", "PEM");
      common.put("ssl.truststore.location", authority);
    }
    String certificate = System.getenv("CONFORMANCE_CERTIFICATE");
    if (certificate != null) {
      // Java 2.8 reads a PEM file only if its key is encrypted, but takes any key as text.
      String pem = Files.readString(Path.of(certificate));
      common.put("ssl.keystore.type", "PEM");
      common.put("ssl.keystore.key", pem);
      common.put("ssl.keystore.certificate.chain", pem);
    }
    String user = System.getenv("CONFORMANCE_USER");
    if (user != null) {
      common.put("security.protocol", "SASL_SSL");
      common.put("sasl.mechanism", "SCRAM-SHA-512");
      common.put(
          "sasl.jaas.config",
          "org.apache.kafka.common.security.scram.ScramLoginModule required"
              + " username=\"%s\" password=\"%s\";"
                  .formatted(user, System.getenv("CONFORMANCE_PASSWORD")));
    }
    String tokenUrl = System.getenv("CONFORMANCE_TOKEN_URL");
    if (tokenUrl != null) {
      useIssuer(tokenUrl);
    }
  }

  /** Has Kafka's own handler get tokens, with the client credentials grant. */
  private void useIssuer(String tokenUrl) {
    final String module = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule";
    System.setProperty("org.apache.kafka.sasl.oauthbearer.allowed.urls", tokenUrl);
    common.put("security.protocol", "SASL_SSL");
    common.put("sasl.mechanism", "OAUTHBEARER");
    common.put("sasl.oauthbearer.token.endpoint.url", tokenUrl);
    common.put(
        "sasl.login.callback.handler.class",
        "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler");
    String id = System.getenv("CONFORMANCE_CLIENT_ID");
    String secret = System.getenv("CONFORMANCE_CLIENT_SECRET");
    common.put(
        "sasl.jaas.config",
        "%s required clientId=\"%s\" clientSecret=\"%s\";".formatted(module, id, secret));
  }

  /** Refuses what needs a client that has the group protocols of Kafka 4. */
  static void requireNewProtocols(String what) throws Lacks {
    if (!ConsumerConfig.configNames().contains("group.protocol")) {
      throw new Lacks(what);
    }
  }

  Map<String, Object> config() {
    return new HashMap<>(common);
  }

  Map<String, Object> config(Map<String, ?> settings) {
    Map<String, Object> all = config();
    all.putAll(settings);
    return all;
  }

  Producer<byte[], byte[]> producer(Map<String, ?> settings) {
    Map<String, Object> all = config(settings);
    all.put("acks", "all"); // The default only since 3.0.
    return new KafkaProducer<>(all, new ByteArraySerializer(), new ByteArraySerializer());
  }

  Consumer<byte[], byte[]> consumer(Map<String, ?> settings) {
    Map<String, Object> all = config(settings);
    all.put("auto.offset.reset", "earliest");
    all.put("enable.auto.commit", false);
    return new KafkaConsumer<>(all, new ByteArrayDeserializer(), new ByteArrayDeserializer());
  }
}
