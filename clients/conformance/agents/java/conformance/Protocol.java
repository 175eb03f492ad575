package conformance;

import com.fasterxml.jackson.annotation.JsonProperty;
import java.util.Arrays;
import java.util.List;
import org.apache.kafka.clients.consumer.ConsumerRecord;

/** The requests and answers that the Go package agent describes. */
final class Protocol {
  private Protocol() {}

  record Header(String key, byte[] value) {}

  record Entry(
      int partition, long offset, byte[] key, byte[] value, List<Header> headers, long timeMs) {
    static Entry of(ConsumerRecord<byte[], byte[]> r) {
      List<Header> headers =
          Arrays.stream(r.headers().toArray()).map(h -> new Header(h.key(), h.value())).toList();
      return new Entry(r.partition(), r.offset(), r.key(), r.value(), headers, r.timestamp());
    }
  }

  record Request(
      long id,
      @JsonProperty("do") String operation,
      String topic,
      String into,
      int partition,
      int partitions,
      long from,
      long to,
      int count,
      long timeMs,
      List<Entry> records,
      String codec,
      boolean idempotent,
      boolean committed,
      String transaction,
      boolean abort,
      String group,
      String kind,
      String member,
      String instance,
      String name,
      String value,
      List<String> args) {}

  static final class Answer {
    long id;
    String error;
    String lacks;
    String version;
    long offset;
    List<Integer> partitions;
    int given;
    List<Entry> records;
    List<String> names;
    int count;
    int exit;
    String stdout;
    String stderr;
  }

  /** Says what this version of the client has no way to do. */
  static final class Lacks extends Exception {
    private static final long serialVersionUID = 1;

    Lacks(String what) {
      super("no " + what);
    }
  }
}
