package example;

import java.io.IOException;
import java.io.Reader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.UUID;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Writes records to a topic, reads them back in a group, and compares each with what was sent. */
public final class RoundTrip {
  private static final int COUNT = 1000;
  private static final Duration READ_TIMEOUT = Duration.ofMinutes(1);
  private static final String USAGE =
      "usage: RoundTrip TOPIC [SETTING=VALUE | FILE.properties]... with the settings of Kafka's"
          + " clients";

  /** Where a broker has put a record. */
  private record Position(TopicPartition partition, long offset) {}

  private RoundTrip() {}

  /** Exits with 0 if all records came back, with 1 if not, and with 2 for wrong arguments. */
  public static void main(String[] args) throws InterruptedException {
    System.getProperties().putIfAbsent("org.slf4j.simpleLogger.defaultLogLevel", "error");
    if (args.length == 0 || args[0].startsWith("-") || args[0].contains("=")) {
      exit(2, USAGE);
    }
    try {
      Properties settings = settings(List.of(args).subList(1, args.length));
      read(settings, args[0], write(settings, args[0]));
      System.out.println(COUNT + " records written and read back, identical");
    } catch (IOException e) {
      exit(2, e + "\n" + USAGE);
    } catch (ExecutionException | KafkaException | IllegalStateException e) {
      exit(1, (e.getCause() == null ? e : e.getCause()).toString());
    }
  }

  private static void exit(int code, String message) {
    System.err.println(message);
    System.exit(code);
  }

  private static Properties settings(List<String> args) throws IOException {
    Properties settings = new Properties();
    settings.put("bootstrap.servers", "127.0.0.1:6650");
    settings.put("group.id", "roundtrip-" + UUID.randomUUID());
    settings.put("auto.offset.reset", "earliest");
    settings.put("enable.auto.commit", "false");
    for (String arg : args) {
      String[] pair = arg.split("=", 2);
      if (pair.length == 2) {
        settings.put(pair[0], pair[1]);
      } else {
        try (Reader file = Files.newBufferedReader(Path.of(arg))) {
          settings.load(file);
        }
      }
    }
    return settings;
  }

  /** The producer's defaults are the safe ones: it is idempotent, and waits for all replicas. */
  private static Map<Position, String> write(Properties settings, String topic)
      throws InterruptedException, ExecutionException {
    boolean transactional = settings.containsKey("transactional.id");
    Map<String, Future<RecordMetadata>> sent = new HashMap<>();
    try (var producer =
        new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
      // This throws if the topic is out of reach. Each send would wait for that anew.
      producer.partitionsFor(topic);
      if (transactional) {
        producer.initTransactions();
        producer.beginTransaction();
      }
      for (int i = 0; i < COUNT; i++) {
        String value = UUID.randomUUID().toString();
        sent.put(value, producer.send(new ProducerRecord<>(topic, "key-" + i, value)));
      }
      if (transactional) {
        producer.commitTransaction();
      }
    }
    Map<Position, String> written = new HashMap<>();
    for (var one : sent.entrySet()) {
      RecordMetadata at = one.getValue().get(); // A send that failed throws only here.
      written.put(
          new Position(new TopicPartition(topic, at.partition()), at.offset()), one.getKey());
    }
    return written;
  }

  private static void read(Properties settings, String topic, Map<Position, String> unread) {
    Instant deadline = Instant.now().plus(READ_TIMEOUT);
    try (var consumer =
        new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
      consumer.subscribe(List.of(topic));
      while (!unread.isEmpty()) {
        if (Instant.now().isAfter(deadline)) {
          throw new IllegalStateException(
              unread.size() + " of " + COUNT + " records were not read");
        }
        for (ConsumerRecord<String, String> r : consumer.poll(Duration.ofSeconds(1))) {
          Position at = new Position(new TopicPartition(topic, r.partition()), r.offset());
          String value = unread.remove(at); // Null for what others have written.
          if (value != null && !value.equals(r.value())) {
            throw new IllegalStateException(at + " holds " + r.value() + ", expected " + value);
          }
        }
      }
      consumer.commitSync(); // After the work, so that a crash repeats records and loses none.
    }
  }
}
