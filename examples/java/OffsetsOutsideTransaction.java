import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Writes an invoice for each order, in transactions. */
final class OffsetsOutsideTransaction {
  private static final ObjectMapper JSON = new ObjectMapper();

  public static void main(String[] args) throws IOException {
    String servers = System.getenv("KAFKA_BOOTSTRAP_SERVERS");
    Map<String, Object> consumerConfig = Map.of(
        "bootstrap.servers", servers,
        "group.id", "billing",
        "auto.offset.reset", "earliest",
        "isolation.level", "read_committed",
        "enable.auto.commit", false,
        "key.deserializer", StringDeserializer.class,
        "value.deserializer", StringDeserializer.class);
    Map<String, Object> producerConfig = Map.of(
        "bootstrap.servers", servers,
        "transactional.id", "billing-" + UUID.randomUUID(),
        "key.serializer", StringSerializer.class,
        "value.serializer", StringSerializer.class);
    try (var consumer = new KafkaConsumer<String, String>(consumerConfig);
        var producer = new KafkaProducer<String, String>(producerConfig)) {
      producer.initTransactions();
      consumer.subscribe(List.of("orders"));
      while (true) {
        var orders = consumer.poll(Duration.ofSeconds(1));
        if (orders.isEmpty()) {
          continue;
        }
        producer.beginTransaction();
        for (var order : orders) {
          producer.send(invoiceFor(order));
        }
        producer.commitTransaction();
        // BUG: after a crash between the two commits, the orders are billed again.
        consumer.commitSync(orders.nextOffsets());
      }
    }
  }

  private static ProducerRecord<String, String> invoiceFor(ConsumerRecord<String, String> order)
      throws IOException {
    var invoice = Map.of("id", JSON.readTree(order.value()).get("id"), "status", "issued");
    return new ProducerRecord<>("invoices", order.key(), JSON.writeValueAsString(invoice));
  }
}
