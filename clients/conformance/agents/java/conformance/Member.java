package conformance;

import conformance.Protocol.Answer;
import conformance.Protocol.Entry;
import conformance.Protocol.Lacks;
import conformance.Protocol.Request;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import org.apache.kafka.clients.consumer.Consumer;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.CooperativeStickyAssignor;
import org.apache.kafka.clients.consumer.RangeAssignor;
import org.apache.kafka.common.TopicPartition;

/** A member of a classic group or of a consumer group (KIP-848). */
final class Member extends Job implements ConsumerRebalanceListener {
  private final Consumer<byte[], byte[]> consumer;
  private final String topic;

  /** Only the thread that polls may use the consumer, so that thread runs the commits. */
  private final Queue<Runnable> commits = new ConcurrentLinkedQueue<>();

  // Guarded by this.
  private final Set<Integer> assigned = new HashSet<>();
  private final List<Entry> delivered = new ArrayList<>();
  private int given;

  Member(Clients clients, Request request) throws Lacks {
    Map<String, Object> settings = new HashMap<>(Map.of("group.id", request.group()));
    if ("consumer".equals(request.kind())) {
      Clients.requireNewProtocols("consumer protocol");
      settings.put("group.protocol", "consumer");
    } else {
      boolean eager = "eager".equals(request.kind());
      Class<?> assignor = eager ? RangeAssignor.class : CooperativeStickyAssignor.class;
      settings.put("partition.assignment.strategy", assignor.getName());
      settings.put("heartbeat.interval.ms", 500);
      settings.put("session.timeout.ms", 45_000); // The default only since 3.0.
    }
    if (!request.instance().isEmpty()) {
      settings.put("group.instance.id", request.instance());
    }
    consumer = clients.consumer(settings);
    topic = request.topic();
  }

  @Override
  void run() {
    try (consumer) {
      consumer.subscribe(List.of(topic), this);
      while (!isStopped()) {
        var records = consumer.poll(Clients.POLL);
        synchronized (this) {
          records.forEach(record -> delivered.add(Entry.of(record)));
        }
        while (!commits.isEmpty()) {
          commits.remove().run();
        }
      }
    }
  }

  void commit() throws InterruptedException, ExecutionException {
    FutureTask<Void> commit = new FutureTask<>(consumer::commitSync, null);
    commits.add(commit);
    commit.get();
  }

  @Override
  void report(Answer answer) {
    answer.partitions = List.copyOf(assigned);
    answer.given = given;
    answer.records = List.copyOf(delivered);
    delivered.clear();
  }

  @Override
  public synchronized void onPartitionsAssigned(Collection<TopicPartition> partitions) {
    partitions.forEach(partition -> assigned.add(partition.partition()));
    given += partitions.size();
  }

  @Override
  public synchronized void onPartitionsRevoked(Collection<TopicPartition> partitions) {
    partitions.forEach(partition -> assigned.remove(partition.partition()));
  }
}
