package example;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * The producer and the consumer of {@code scenario run --client java}, with kafka-clients. The
 * protocol with the runner is in scenarios/internal/driver/doc.go.
 */
public final class Driver {
  private static final HexFormat HEX = HexFormat.of();

  private final BufferedReader input = new BufferedReader(new InputStreamReader(System.in, UTF_8));
  private final Properties settings = new Properties();
  private final List<TopicPartition> partitions = new ArrayList<>();

  private Driver() {}

  /** Runs until the runner ends it. The argument is produce or consume. */
  public static void main(String[] args) throws IOException {
    if (args.length != 1 || !List.of("produce", "consume").contains(args[0])) {
      System.err.println("usage: Driver produce|consume, started by `scenario run --client java`");
      System.exit(2);
    }
    Driver driver = new Driver();
    driver.readPreamble();
    if (args[0].equals("produce")) {
      driver.produce();
    } else {
      driver.consume();
    }
  }

  private void readPreamble() throws IOException {
    String line;
    while ((line = input.readLine()) != null && !line.equals("start")) {
      String[] words = line.split(" ", -1);
      if (words[0].equals("set")) {
        settings.put(words[1], new String(HEX.parseHex(words[2]), UTF_8));
      } else {
        partitions.add(new TopicPartition(words[1], Integer.parseInt(words[2])));
      }
    }
  }

  private void produce() throws IOException {
    settings.put("enable.idempotence", "true");
    ByteArraySerializer bytes = new ByteArraySerializer();
    try (KafkaProducer<byte[], byte[]> producer = new KafkaProducer<>(settings, bytes, bytes)) {
      partitions.forEach(partition -> producer.partitionsFor(partition.topic()));
      sayReady();
      String line;
      while ((line = input.readLine()) != null) {
        String[] words = line.split(" ", -1);
        producer.send(
            new ProducerRecord<>(words[2], HEX.parseHex(words[3]), HEX.parseHex(words[4])),
            (written, error) -> reportDelivery(words[1], written, error));
      }
    }
  }

  private static void reportDelivery(String id, RecordMetadata written, Exception error) {
    if (error == null) {
      say("ack", id, written.partition(), written.offset());
    } else {
      say("error", id, error.toString().replaceAll("\\s+", " "));
    }
  }

  private void consume() throws IOException {
    settings.put("auto.offset.reset", "earliest");
    ByteArrayDeserializer bytes = new ByteArrayDeserializer();
    try (KafkaConsumer<byte[], byte[]> consumer = new KafkaConsumer<>(settings, bytes, bytes)) {
      consumer.assign(partitions);
      partitions.forEach(consumer::position); // This reaches the leaders.
      sayReady();
      while (true) {
        for (ConsumerRecord<byte[], byte[]> r : consumer.poll(Duration.ofSeconds(1))) {
          say("read", r.topic(), r.partition(), r.offset(), hex(r.key()), hex(r.value()));
        }
      }
    }
  }

  private static void sayReady() throws IOException {
    Properties build = new Properties();
    try (InputStream in = Driver.class.getResourceAsStream("/kafka/kafka-version.properties")) {
      build.load(in);
    }
    say("ready", "kafka-clients", build.getProperty("version"));
  }

  private static String hex(byte[] bytes) {
    return bytes == null ? "" : HEX.formatHex(bytes);
  }

  private static void say(Object... words) {
    System.out.println(String.join(" ", List.of(words).stream().map(String::valueOf).toList()));
  }
}
