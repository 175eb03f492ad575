package conformance;

import conformance.Protocol.Answer;
import conformance.Protocol.Request;
import java.nio.charset.StandardCharsets;
import java.util.Map;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;

/** An idempotent producer that writes 0, 1, 2, ... to the partitions in turn, and never waits. */
final class Sequence extends Job {
  private static final long PAUSE_MS = 10;

  private final Clients clients;
  private final Request request;
  private volatile Exception failure;
  private int acknowledged; // Guarded by this.

  Sequence(Clients clients, Request request) {
    this.clients = clients;
    this.request = request;
  }

  @Override
  void run() throws Exception {
    try (var producer = clients.producer(Map.of("enable.idempotence", true, "linger.ms", 20))) {
      for (int next = 0; !isStopped() && failure == null; next++) {
        byte[] value = Integer.toString(next).getBytes(StandardCharsets.UTF_8);
        int partition = next % request.partitions();
        producer.send(new ProducerRecord<>(request.topic(), partition, null, value), this::sent);
        Thread.sleep(PAUSE_MS);
      }
    }
    if (failure != null) {
      throw failure;
    }
  }

  private synchronized void sent(RecordMetadata where, Exception error) {
    if (error == null) {
      acknowledged++;
    } else if (failure == null) {
      failure = error;
    }
  }

  @Override
  void report(Answer answer) {
    answer.count = acknowledged;
  }
}
