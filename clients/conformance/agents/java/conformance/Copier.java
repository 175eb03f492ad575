package conformance;

import conformance.Protocol.Answer;
import conformance.Protocol.Request;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.Consumer;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.Producer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.slf4j.LoggerFactory;

/**
 * Copies records in transactions that hold the consumer's offsets, and aborts some on purpose. It
 * keeps one producer, so an error that Java takes as fatal ends it. With a count, it ends there.
 */
final class Copier extends Job {
  private static final int ABORT_EVERY = 5;

  private final Request request;
  private final Consumer<byte[], byte[]> consumer;
  private final Producer<byte[], byte[]> producer;
  private volatile int copied;

  Copier(Clients clients, Request request) {
    this.request = request;
    consumer =
        clients.consumer(
            Map.of(
                "group.id",
                request.group(),
                "isolation.level",
                "read_committed",
                "session.timeout.ms",
                45_000));
    producer = clients.producer(Map.of("transactional.id", request.transaction()));
  }

  @Override
  void run() {
    try (consumer;
        producer) {
      producer.initTransactions();
      consumer.subscribe(List.of(request.topic()));
      int transactions = 0;
      while (!isStopped() && (request.count() == 0 || copied < request.count())) {
        var records = consumer.poll(Clients.POLL);
        if (records.isEmpty()) {
          continue;
        }
        if (copy(records, transactions++ % ABORT_EVERY != 0)) {
          copied += records.count();
        } else {
          producer.abortTransaction();
          rewind();
        }
      }
    }
  }

  /** Reports whether the records were committed. If not, the transaction is still open. */
  private boolean copy(ConsumerRecords<byte[], byte[]> records, boolean commit) {
    producer.beginTransaction();
    Map<TopicPartition, OffsetAndMetadata> offsets = new HashMap<>();
    try {
      for (ConsumerRecord<byte[], byte[]> r : records) {
        producer.send(new ProducerRecord<>(request.into(), r.partition(), r.key(), r.value()));
        offsets.put(
            new TopicPartition(r.topic(), r.partition()), new OffsetAndMetadata(r.offset() + 1));
      }
      producer.sendOffsetsToTransaction(offsets, consumer.groupMetadata());
      producer.flush();
      if (commit) {
        producer.commitTransaction();
      }
      return commit;
    } catch (KafkaException e) {
      LoggerFactory.getLogger(Copier.class).warn("aborting a transaction that failed", e);
      return false;
    }
  }

  /** Goes back to what the brokers have as committed, so that their offsets are put to the test. */
  private void rewind() {
    var committed = consumer.committed(consumer.assignment());
    for (TopicPartition partition : consumer.assignment()) {
      OffsetAndMetadata at = committed.get(partition);
      consumer.seek(partition, at == null ? 0 : at.offset());
    }
  }

  @Override
  void report(Answer answer) {
    answer.count = copied;
  }
}
