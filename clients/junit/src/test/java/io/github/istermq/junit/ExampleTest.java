package io.github.istermq.junit;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** How an application's tests use the extension. */
@Timeout(120)
class ExampleTest {
  @RegisterExtension
  final IsterCluster cluster = new IsterCluster().brokers(3).topic("orders", 1);

  @Test
  void recordsSurviveTheLossOfTheirLeader() throws Exception {
    produce("before");

    int first = cluster.leader("orders", 0);
    cluster.cutOff(first);
    assertNotEquals(first, cluster.leader("orders", 0));
    cluster.heal(first);

    int second = cluster.leader("orders", 0);
    cluster.kill(second);
    produce("after");
    cluster.restart(second);

    assertEquals(List.of("before", "after"), consume(2));
  }

  private void produce(String value) throws Exception {
    Map<String, Object> config = Map.of("bootstrap.servers", cluster.bootstrapServers());
    var strings = new StringSerializer();
    try (var producer = new KafkaProducer<>(config, strings, strings)) {
      producer.send(new ProducerRecord<>("orders", value)).get();
    }
  }

  private List<String> consume(int count) {
    Map<String, Object> config = Map.of(
        "bootstrap.servers", cluster.bootstrapServers(),
        "group.id", "billing",
        "auto.offset.reset", "earliest");
    var strings = new StringDeserializer();
    try (var consumer = new KafkaConsumer<>(config, strings, strings)) {
      consumer.subscribe(List.of("orders"));
      List<String> values = new ArrayList<>();
      while (values.size() < count) {
        consumer.poll(Duration.ofSeconds(1)).forEach(record -> values.add(record.value()));
      }
      return values;
    }
  }
}
