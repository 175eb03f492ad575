package conformance;

import conformance.Protocol.Entry;
import conformance.Protocol.Request;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import org.apache.kafka.clients.consumer.Consumer;
import org.apache.kafka.clients.producer.Producer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.TopicPartition;

/** Writes and reads records without a group. */
final class Records {
  private Records() {}

  static void write(Clients clients, Request request)
      throws InterruptedException, ExecutionException {
    boolean transactional = !request.transaction().isEmpty();
    Map<String, Object> settings = new HashMap<>();
    settings.put("compression.type", request.codec().isEmpty() ? "none" : request.codec());
    settings.put("enable.idempotence", request.idempotent() || transactional);
    if (transactional) {
      settings.put("transactional.id", request.transaction());
    }
    try (var producer = clients.producer(settings)) {
      if (transactional) {
        producer.initTransactions();
        producer.beginTransaction();
      }
      send(producer, request.topic(), request.records());
      if (request.abort()) {
        producer.abortTransaction();
      } else if (transactional) {
        producer.commitTransaction();
      }
    }
  }

  /**
   * Lets a transaction with the first record run out of time, aborts it, and has the same producer
   * commit the other records.
   */
  static void timeOut(Clients clients, Administration administration, Request request)
      throws Exception {
    Clients.requireNewProtocols("way to go on after a transaction has timed out");
    List<Entry> records = request.records();
    Map<String, Object> settings =
        Map.of(
            "transactional.id", request.transaction(), "transaction.timeout.ms", request.count());
    try (var producer = clients.producer(settings)) {
      producer.initTransactions();
      producer.beginTransaction();
      send(producer, request.topic(), records.subList(0, 1));
      administration.awaitAbort(request.transaction());
      producer.abortTransaction();
      producer.beginTransaction();
      send(producer, request.topic(), records.subList(1, records.size()));
      producer.commitTransaction();
    }
  }

  private static void send(Producer<byte[], byte[]> producer, String topic, List<Entry> records)
      throws InterruptedException, ExecutionException {
    List<Future<RecordMetadata>> sent = new ArrayList<>();
    for (Entry entry : records) {
      Long time = entry.timeMs() == 0 ? null : entry.timeMs();
      var record = new ProducerRecord<>(topic, entry.partition(), time, entry.key(), entry.value());
      if (entry.headers() != null) {
        entry.headers().forEach(header -> record.headers().add(header.key(), header.value()));
      }
      sent.add(producer.send(record));
    }
    for (Future<RecordMetadata> one : sent) {
      one.get();
    }
  }

  static List<Entry> read(Clients clients, Request request) {
    TopicPartition partition = new TopicPartition(request.topic(), request.partition());
    String isolation = request.committed() ? "read_committed" : "read_uncommitted";
    try (var consumer = clients.consumer(Map.of("isolation.level", isolation))) {
      consumer.assign(List.of(partition));
      consumer.seek(partition, request.from());
      List<Entry> records = take(consumer, request.count());
      if ("seek".equals(request.operation())) {
        consumer.seek(partition, request.to());
        records.addAll(take(consumer, request.count()));
      }
      return records;
    }
  }

  static List<Entry> take(Consumer<byte[], byte[]> consumer, int count) {
    List<Entry> records = new ArrayList<>();
    while (records.size() < count) {
      consumer.poll(Clients.POLL).forEach(record -> records.add(Entry.of(record)));
    }
    return new ArrayList<>(records.subList(0, count));
  }

  static long offsetAt(Clients clients, Request request) {
    TopicPartition partition = new TopicPartition(request.topic(), request.partition());
    try (var consumer = clients.consumer(Map.of())) {
      return consumer.offsetsForTimes(Map.of(partition, request.timeMs())).get(partition).offset();
    }
  }
}
