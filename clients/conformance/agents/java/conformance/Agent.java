package conformance;

import com.fasterxml.jackson.annotation.JsonAutoDetect.Visibility;
import com.fasterxml.jackson.annotation.PropertyAccessor;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.PropertyNamingStrategies;
import conformance.Protocol.Answer;
import conformance.Protocol.Lacks;
import conformance.Protocol.Request;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.kafka.clients.admin.Admin;
import org.slf4j.LoggerFactory;

/**
 * Lets the conformance program drive the Java client, Streams and Kafka's tools. It is compiled
 * once, against the newest Kafka, and runs with the client that comes first on the class path.
 */
public final class Agent {
  private final ObjectMapper json =
      new ObjectMapper()
          .setVisibility(PropertyAccessor.FIELD, Visibility.ANY)
          .setPropertyNamingStrategy(PropertyNamingStrategies.SNAKE_CASE);
  private final PrintStream answers = System.out;
  private final Map<String, Job> jobs = new ConcurrentHashMap<>();
  private final String version;
  private final Clients clients;
  private final Administration administration;

  private Agent(String brokers, String version) throws IOException {
    this.version = version;
    clients = new Clients(brokers);
    // Each check has a bound. A minute is too little for a JVM that starts on a busy machine.
    var patient = Map.of("default.api.timeout.ms", Integer.MAX_VALUE);
    administration = new Administration(Admin.create(clients.config(patient)));
  }

  /** Takes the brokers' addresses and the client's version, and serves until the input ends. */
  public static void main(String[] args) throws IOException {
    Agent agent = new Agent(args[0], args[1]);
    try (var lines = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8))) {
      for (String line = lines.readLine(); line != null; line = lines.readLine()) {
        Request request = agent.json.readValue(line, Request.class);
        new Thread(() -> agent.answer(request)).start();
      }
    }
    // Whoever asked is gone, and with it the need to end in order.
    Runtime.getRuntime().halt(0);
  }

  private void answer(Request request) {
    Answer answer = new Answer();
    try {
      carryOut(request, answer);
    } catch (Lacks e) {
      answer.lacks = e.getMessage();
    } catch (Exception | LinkageError e) {
      LoggerFactory.getLogger(Agent.class).error("{} failed", request.operation(), e);
      answer.error = e.getCause() == null ? e.toString() : e + ", caused by " + e.getCause();
    }
    answer.id = request.id();
    answers.println(json.valueToTree(answer).toString());
  }

  private void carryOut(Request request, Answer answer) throws Exception {
    switch (request.operation()) {
      case "hello" -> answer.version = version;
      case "write" -> Records.write(clients, request);
      case "read", "seek" -> answer.records = Records.read(clients, request);
      case "offset_at" -> answer.offset = Records.offsetAt(clients, request);
      case "process" -> new Copier(clients, request).run();
      case "time_out" -> Records.timeOut(clients, administration, request);
      case "tool" -> Tool.of(request).start().await(request.timeMs()).look(answer);
      case "join" -> jobs.put(request.member(), newJob(request).start());
      case "look" -> jobs.get(request.member()).look(answer);
      case "commit" -> ((Member) jobs.get(request.member())).commit();
      case "leave" -> jobs.remove(request.member()).stop().await().look(answer);
      case "idle_task" -> new IdleTask(clients, administration, request).run();
      default -> administration.carryOut(request, answer);
    }
  }

  private Job newJob(Request request) throws Lacks {
    return switch (request.kind()) {
      case "producer" -> new Sequence(clients, request);
      case "copier" -> new Copier(clients, request);
      case "streams" -> Counter.of(clients, request);
      case "tool" -> Tool.of(request);
      case "share" -> ShareMember.of(clients, request);
      default -> new Member(clients, request);
    };
  }
}
