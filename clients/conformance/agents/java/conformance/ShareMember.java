package conformance;

import conformance.Protocol.Answer;
import conformance.Protocol.Entry;
import conformance.Protocol.Lacks;
import conformance.Protocol.Request;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicIdPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/** A member of a share group. It accepts every record, and names those that a broker confirmed. */
final class ShareMember extends Job {
  private final Map<String, Object> config;
  private final String topic;

  // Guarded by this.
  private final List<Entry> delivered = new ArrayList<>();
  private final List<String> accepted = new ArrayList<>();

  private ShareMember(Clients clients, Request request) {
    config = clients.config(Map.of("group.id", request.group()));
    topic = request.topic();
  }

  static Job of(Clients clients, Request request) throws Lacks {
    Clients.requireNewProtocols("share consumer");
    return new ShareMember(clients, request);
  }

  @Override
  void run() {
    var bytes = new ByteArrayDeserializer();
    try (var consumer = new KafkaShareConsumer<>(config, bytes, bytes)) {
      consumer.subscribe(List.of(topic));
      while (!isStopped()) {
        var records = consumer.poll(Clients.POLL);
        if (!records.isEmpty()) {
          note(records, consumer.commitSync());
        }
      }
    }
  }

  private synchronized void note(
      ConsumerRecords<byte[], byte[]> records,
      Map<TopicIdPartition, Optional<KafkaException>> errors) {
    records.forEach(record -> delivered.add(Entry.of(record)));
    errors.forEach(
        (partition, error) -> {
          if (error.isEmpty()) {
            for (ConsumerRecord<byte[], byte[]> r : records.records(partition.topicPartition())) {
              accepted.add(new String(r.value(), StandardCharsets.UTF_8));
            }
          }
        });
  }

  @Override
  void report(Answer answer) {
    answer.records = List.copyOf(delivered);
    answer.names = List.copyOf(accepted);
    delivered.clear();
    accepted.clear();
  }
}
