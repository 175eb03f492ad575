package io.github.istermq.junit;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.extension.AfterAllCallback;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.BeforeAllCallback;
import org.junit.jupiter.api.extension.BeforeEachCallback;
import org.junit.jupiter.api.extension.ExtensionContext;

/**
 * A Kafka-compatible cluster for JUnit tests, whose brokers have the ids 1, 2 and so on.
 *
 * <pre>
 * &#64;RegisterExtension
 * final IsterCluster cluster = new IsterCluster().brokers(3).topic("orders", 6);
 * </pre>
 *
 * <p>An instance field gives each test a new cluster; a static field shares one in the class. The
 * cluster never outlives the JVM. A method that fails throws {@link IllegalStateException}.
 */
public final class IsterCluster
    implements BeforeAllCallback, BeforeEachCallback, AfterEachCallback, AfterAllCallback {
  private final List<String> flags = new ArrayList<>();
  private final List<String> brokerFlags = new ArrayList<>();
  private String binary = System.getProperty("ister.bin", System.getenv("ISTER_BIN"));
  private DevProcess process; // null while the cluster does not run
  private String startedBy; // the id of the class or test whose end stops the cluster

  /**
   * Describes a cluster of one broker. The binary is the system property {@code ister.bin}, else
   * the variable {@code ISTER_BIN}, else the one in the jar {@code ister-binary}, else {@code
   * ister} on the PATH.
   */
  public IsterCluster() {}

  /** Sets the number of brokers, 1 to 7. It takes 3 to keep serving after a broker is lost. */
  public IsterCluster brokers(int count) {
    return with("--brokers=" + count);
  }

  /** Adds a topic that is created at the start. */
  public IsterCluster topic(String name, int partitions) {
    return with("--topic=" + name + ":" + partitions);
  }

  /** Adds a topic with settings, such as {@code cleanup.policy}. */
  public synchronized IsterCluster topic(String name, int partitions, Map<String, String> configs) {
    topic(name, partitions);
    configs.forEach((key, value) -> flags.add("--topic-config=" + name + ":" + key + "=" + value));
    return this;
  }

  /** Fixes the Kafka port of broker 1, which the others follow. */
  public IsterCluster port(int port) {
    return with("--port=" + port);
  }

  /** Makes clients use TLS, with the truststore in {@link #clientProperties}. */
  public IsterCluster tls() {
    return with("--tls");
  }

  /** Makes clients use TLS with a certificate, which {@link #clientProperties} has too. */
  public IsterCluster tlsClientCert() {
    return with("--tls-client-cert");
  }

  /** Makes clients log in by PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512, with a generated password. */
  public IsterCluster sasl(String mechanism) {
    return with("--sasl=" + mechanism);
  }

  /** Makes clients log in as this user. */
  public IsterCluster sasl(String mechanism, String user, String password) {
    return with("--sasl=" + mechanism, "--sasl-user=" + user, "--sasl-password=" + password);
  }

  private synchronized IsterCluster with(String... more) {
    requireStopped();
    flags.addAll(List.of(more));
    return this;
  }

  /** Adds flags of {@code ister broker}, such as {@code --auto-create-topics=false}. */
  public synchronized IsterCluster brokerFlags(String... more) {
    requireStopped();
    brokerFlags.addAll(List.of(more));
    return this;
  }

  /** Sets the path of the ister binary. */
  public synchronized IsterCluster binary(String path) {
    requireStopped();
    binary = path;
    return this;
  }

  /** Returns the Kafka addresses of all brokers, separated by commas. Restarts keep them. */
  public String bootstrapServers() {
    return running().info("bootstrap_servers");
  }

  /** Returns the address of broker 1's admin API. */
  public String adminAddr() {
    return running().info("admin_addr");
  }

  /** Returns the URL of broker 1's schema registry. */
  public String schemaRegistryUrl() {
    return running().info("schema_registry_url");
  }

  /** Returns a new map with the addresses and the security settings, as Kafka's clients take it. */
  public Map<String, Object> clientProperties() {
    return running().infoMap("java_properties");
  }

  /** Creates a topic, and returns once each partition has a leader. */
  public void createTopic(String name, int partitions) {
    running().ask(Map.of("op", "create_topic", "topic", name, "partitions", partitions));
  }

  /** Creates a topic with settings. */
  public void createTopic(String name, int partitions, Map<String, String> configs) {
    running().ask(
        Map.of("op", "create_topic", "topic", name, "partitions", partitions, "configs", configs));
  }

  /** Returns the id of a partition's leader. If that broker is down, waits for the failover. */
  public int leader(String topic, int partition) {
    Map<String, Object> request = Map.of("op", "leader", "topic", topic, "partition", partition);
    return running().ask(request).get("broker").asInt();
  }

  /** Ends a broker with SIGKILL. */
  public void kill(int broker) {
    running().ask(Map.of("op", "kill", "broker", broker));
  }

  /** Starts a broker again on its data, and waits until it is ready if a majority is reachable. */
  public void restart(int broker) {
    running().ask(Map.of("op", "restart", "broker", broker));
  }

  /** Stalls all traffic between a broker and both Kafka clients and other brokers. */
  public void cutOff(int broker) {
    running().ask(Map.of("op", "cut_off", "broker", broker));
  }

  /** Ends {@link #cutOff}, and waits as {@link #restart} does. */
  public void heal(int broker) {
    running().ask(Map.of("op", "heal", "broker", broker));
  }

  @Override
  public void beforeAll(ExtensionContext context) {
    start(context);
  }

  @Override
  public void beforeEach(ExtensionContext context) {
    start(context);
  }

  @Override
  public void afterEach(ExtensionContext context) {
    stop(context);
  }

  @Override
  public void afterAll(ExtensionContext context) {
    stop(context);
  }

  private synchronized void start(ExtensionContext context) {
    if (process == null) {
      String program = binary == null || binary.isEmpty() ? IsterBinary.find() : binary;
      process = DevProcess.start(program, flags, brokerFlags);
      startedBy = context.getUniqueId();
    }
  }

  private synchronized void stop(ExtensionContext context) {
    if (process != null && context.getUniqueId().equals(startedBy)) {
      DevProcess stopping = process;
      process = null;
      stopping.stop();
    }
  }

  private synchronized DevProcess running() {
    if (process == null) {
      throw new IllegalStateException("the cluster does not run: annotate its field with "
          + "@RegisterExtension, and use it in a test or a lifecycle method");
    }
    return process;
  }

  private void requireStopped() {
    if (process != null) {
      throw new IllegalStateException("the cluster runs already: configure it at its field");
    }
  }
}
