import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Future;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Writes an invoice for each order, and commits once a second. */
final class NoCommitOnRevocation {
  private static final ObjectMapper JSON = new ObjectMapper();
  private static final Map<TopicPartition, OffsetAndMetadata> billed = new HashMap<>();

  public static void main(String[] args) throws Exception {
    String servers = System.getenv("KAFKA_BOOTSTRAP_SERVERS");
    Map<String, Object> consumerConfig = Map.of(
        "bootstrap.servers", servers,
        "group.id", "billing",
        "auto.offset.reset", "earliest",
        "enable.auto.commit", false,
        "key.deserializer", StringDeserializer.class,
        "value.deserializer", StringDeserializer.class);
    Map<String, Object> producerConfig = Map.of(
        "bootstrap.servers", servers,
        "key.serializer", StringSerializer.class,
        "value.serializer", StringSerializer.class);
    try (var consumer = new KafkaConsumer<String, String>(consumerConfig);
        var producer = new KafkaProducer<String, String>(producerConfig)) {
      // BUG: a rebalance hands partitions over with up to a second of work uncommitted.
      consumer.subscribe(List.of("orders"));
      long committedAt = System.nanoTime();
      while (true) {
        var orders = consumer.poll(Duration.ofMillis(100));
        List<Future<?>> deliveries = new ArrayList<>();
        for (var order : orders) {
          deliveries.add(producer.send(invoiceFor(order)));
        }
        for (var delivery : deliveries) {
          delivery.get();
        }
        billed.putAll(orders.nextOffsets());
        if (System.nanoTime() - committedAt >= Duration.ofSeconds(1).toNanos()) {
          commit(consumer);
          committedAt = System.nanoTime();
        }
      }
    }
  }

  private static void commit(KafkaConsumer<String, String> consumer) {
    if (!billed.isEmpty()) {
      consumer.commitSync(billed);
      billed.clear();
    }
  }

  private static ProducerRecord<String, String> invoiceFor(ConsumerRecord<String, String> order)
      throws IOException {
    var invoice = Map.of("id", JSON.readTree(order.value()).get("id"), "status", "issued");
    return new ProducerRecord<>("invoices", order.key(), JSON.writeValueAsString(invoice));
  }
}
