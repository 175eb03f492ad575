package conformance;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.connect.connector.Task;
import org.apache.kafka.connect.data.Schema;
import org.apache.kafka.connect.sink.SinkConnector;
import org.apache.kafka.connect.sink.SinkRecord;
import org.apache.kafka.connect.sink.SinkTask;
import org.apache.kafka.connect.source.ExactlyOnceSupport;
import org.apache.kafka.connect.source.SourceConnector;
import org.apache.kafka.connect.source.SourceRecord;
import org.apache.kafka.connect.source.SourceTask;

/** Connectors between the lines of a file and a topic. Kafka's own are not published to Maven. */
public final class FileConnectors {
  private static final String VERSION = "1";

  private FileConnectors() {}

  /** Writes the lines of the setting file to the setting topic. */
  public static final class Source extends SourceConnector {
    private Map<String, String> settings;

    @Override
    public void start(Map<String, String> given) {
      settings = given;
    }

    @Override
    public List<Map<String, String>> taskConfigs(int tasks) {
      return List.of(settings);
    }

    @Override
    public Class<? extends Task> taskClass() {
      return Reader.class;
    }

    @Override
    public ExactlyOnceSupport exactlyOnceSupport(Map<String, String> given) {
      return ExactlyOnceSupport.SUPPORTED;
    }

    @Override
    public ConfigDef config() {
      return new ConfigDef();
    }

    @Override
    public String version() {
      return VERSION;
    }

    @Override
    public void stop() {}
  }

  /** The task of the source. It begins after the line that Connect has stored as its offset. */
  public static final class Reader extends SourceTask {
    private static final Map<String, String> PARTITION = Map.of("file", "only");

    private Map<String, String> settings;
    private int next;

    @Override
    public void start(Map<String, String> given) {
      settings = given;
      Map<String, Object> stored = context.offsetStorageReader().offset(PARTITION);
      next = stored == null ? 0 : ((Number) stored.get("next")).intValue();
    }

    @Override
    public List<SourceRecord> poll() throws InterruptedException {
      Thread.sleep(Clients.POLL.toMillis());
      List<SourceRecord> records = new ArrayList<>();
      try {
        // What follows the last line break is no whole line yet.
        String[] lines = Files.readString(Path.of(settings.get("file"))).split("\n", -1);
        for (; next < lines.length - 1; next++) {
          Map<String, Integer> offset = Map.of("next", next + 1);
          records.add(
              new SourceRecord(
                  PARTITION, offset, settings.get("topic"), Schema.STRING_SCHEMA, lines[next]));
        }
      } catch (IOException e) {
        throw new UncheckedIOException(e);
      }
      return records;
    }

    @Override
    public String version() {
      return VERSION;
    }

    @Override
    public void stop() {}
  }

  /** Appends each record to the setting file. */
  public static final class Sink extends SinkConnector {
    private Map<String, String> settings;

    @Override
    public void start(Map<String, String> given) {
      settings = given;
    }

    @Override
    public List<Map<String, String>> taskConfigs(int tasks) {
      return List.of(settings);
    }

    @Override
    public Class<? extends Task> taskClass() {
      return Writer.class;
    }

    @Override
    public ConfigDef config() {
      return new ConfigDef();
    }

    @Override
    public String version() {
      return VERSION;
    }

    @Override
    public void stop() {}
  }

  /** The task of the sink. */
  public static final class Writer extends SinkTask {
    private Path file;

    @Override
    public void start(Map<String, String> given) {
      file = Path.of(given.get("file"));
    }

    @Override
    public void put(Collection<SinkRecord> records) {
      List<String> lines = records.stream().map(record -> record.value().toString()).toList();
      try {
        Files.write(file, lines, StandardOpenOption.CREATE, StandardOpenOption.APPEND);
      } catch (IOException e) {
        throw new UncheckedIOException(e);
      }
    }

    @Override
    public String version() {
      return VERSION;
    }

    @Override
    public void stop() {}
  }
}
