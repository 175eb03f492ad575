package conformance;

import conformance.Protocol.Answer;
import conformance.Protocol.Request;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;

/**
 * An instance of a Streams application that counts records by key, exactly once, through a
 * repartition topic and a RocksDB store with a changelog. It writes every count.
 */
final class Counter extends Job {
  private final KafkaStreams streams;
  private volatile Throwable failure;

  private Counter(Clients clients, Request request) {
    StreamsBuilder builder = new StreamsBuilder();
    builder.<String, String>stream(request.topic())
        .groupBy((key, value) -> key)
        .count()
        .toStream()
        .mapValues(count -> Long.toString(count))
        .to(request.into());
    streams = new KafkaStreams(builder.build(), config(clients, request));
  }

  static Job of(Clients clients, Request request) {
    return new Counter(clients, request);
  }

  /** The request's name is the group protocol, and its value a directory for the state. */
  static Properties config(Clients clients, Request request) {
    Properties config = new Properties();
    config.putAll(
        clients.config(
            Map.of(
                "application.id",
                request.group(),
                "group.protocol",
                request.name(),
                "state.dir",
                request.value(),
                "processing.guarantee",
                "exactly_once_v2",
                "statestore.cache.max.bytes",
                0,
                "default.key.serde",
                Serdes.StringSerde.class,
                "default.value.serde",
                Serdes.StringSerde.class)));
    return config;
  }

  @Override
  void run() throws InterruptedException, ExecutionException {
    try (streams) {
      streams.setUncaughtExceptionHandler(
          error -> {
            failure = error;
            return StreamThreadExceptionResponse.SHUTDOWN_CLIENT;
          });
      streams.start();
      while (!isStopped() && failure == null) {
        Thread.sleep(Clients.POLL.toMillis());
      }
    }
    if (failure != null) {
      throw new ExecutionException(failure);
    }
  }

  @Override
  void report(Answer answer) {
    answer.count =
        streams.metadataForLocalThreads().stream().mapToInt(t -> t.activeTasks().size()).sum();
  }
}
