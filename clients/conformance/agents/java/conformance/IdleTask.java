package conformance;

import conformance.Protocol.Request;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.function.BooleanSupplier;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.processor.api.ContextualProcessor;
import org.apache.kafka.streams.processor.api.Record;

/**
 * A Streams application whose transaction never times out keeps it open while an idle task moves to
 * another thread. Then its producer is fenced, and it has to do the work again.
 */
final class IdleTask {
  private final Clients clients;
  private final Administration administration;
  private final Request request;
  private final CompletableFuture<Void> failure = new CompletableFuture<>();
  private volatile boolean committing;

  IdleTask(Clients clients, Administration administration, Request request) {
    this.clients = clients;
    this.administration = administration;
    this.request = request;
  }

  void run() throws InterruptedException, ExecutionException {
    StreamsBuilder builder = new StreamsBuilder();
    builder.<String, String>stream(request.topic()).process(Forwarder::new).to(request.into());
    Properties config = Counter.config(clients, request);
    config.put("commit.interval.ms", Integer.MAX_VALUE);
    config.put("producer.transaction.timeout.ms", Integer.MAX_VALUE);
    try (var streams = new KafkaStreams(builder.build(), config)) {
      streams.setUncaughtExceptionHandler(
          error -> {
            failure.completeExceptionally(error);
            return StreamThreadExceptionResponse.SHUTDOWN_CLIENT;
          });
      streams.start();
      write(0);
      await(() -> written("read_uncommitted") > 0);
      streams.addStreamThread();
      await(
          () ->
              streams.metadataForLocalThreads().stream()
                      .filter(t -> !t.activeTasks().isEmpty())
                      .count()
                  == 2);
      if (written("read_committed") > 0) {
        throw new IllegalStateException("the transaction ended when the idle task was revoked");
      }
      committing = true;
      List<String> ids =
          administration.admin().listTransactions().all().get().stream()
              .map(listing -> listing.transactionalId())
              .filter(id -> id.startsWith(request.group()) && id.endsWith("-1"))
              .toList();
      administration.admin().fenceProducers(ids).all().get();
      write(1);
      // The aborted record and its marker, and then both records.
      await(() -> written("read_committed") > 4);
    }
  }

  private void write(int index) throws InterruptedException, ExecutionException {
    var record = request.records().get(index);
    try (var producer = clients.producer(Map.of())) {
      producer.send(new ProducerRecord<>(request.topic(), 0, record.key(), record.value())).get();
    }
  }

  private long written(String isolation) {
    try (var consumer = clients.consumer(Map.of("isolation.level", isolation))) {
      var output =
          List.of(new TopicPartition(request.into(), 0), new TopicPartition(request.into(), 1));
      return consumer.endOffsets(output).values().stream().mapToLong(Long::longValue).sum();
    }
  }

  private void await(BooleanSupplier condition) throws InterruptedException {
    while (!condition.getAsBoolean()) {
      failure.getNow(null);
      Thread.sleep(Clients.POLL.toMillis());
    }
  }

  private final class Forwarder extends ContextualProcessor<String, String, String, String> {
    @Override
    public void process(Record<String, String> record) {
      context().forward(record);
      if (committing) {
        context().commit();
      }
    }
  }
}
