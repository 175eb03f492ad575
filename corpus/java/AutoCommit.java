import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** At-least-once with automatic commits: it finishes each poll's orders before the next poll. */
public final class AutoCommit {
  private AutoCommit() {}

  /** Relays until an error, with short polls. */
  public static void main(String[] args) throws InterruptedException {
    String servers = System.getenv("KAFKA_BOOTSTRAP_SERVERS");
    Map<String, Object> settings = Map.of(
        "bootstrap.servers", servers,
        "group.id", "billing",
        "auto.offset.reset", "earliest",
        "partition.assignment.strategy", "org.apache.kafka.clients.consumer.RangeAssignor");
    var consumer = new KafkaConsumer<>(
        settings, new StringDeserializer(), new StringDeserializer());
    var producer = new KafkaProducer<>(
        Map.of("bootstrap.servers", servers), new StringSerializer(), new StringSerializer());
    consumer.subscribe(List.of("orders"));
    Duration wait = Duration.ofMillis(1);
    try {
      while (true) {
        for (ConsumerRecord<String, String> order : consumer.poll(wait)) {
          producer.send(new ProducerRecord<>("invoices", order.key(), order.value())).get();
        }
      }
    } catch (ExecutionException | RuntimeException e) {
      e.printStackTrace();
      Runtime.getRuntime().halt(1); // Closing the consumer would commit the orders in hand.
    }
  }
}
