package io.github.istermq.junit;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.net.ConnectException;
import java.net.Socket;
import java.net.URI;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.function.Executable;

/** Life cycle and errors. */
class IsterClusterTest {
  @RegisterExtension static final IsterCluster SHARED = new IsterCluster();
  private static final List<URI> stopped = new ArrayList<>();

  @BeforeAll
  static void createTopic() {
    SHARED.createTopic("orders", 2);
  }

  @AfterAll
  static void onlyTheSharedClusterStillRuns() {
    assertEquals(1, SHARED.leader("orders", 0));
    for (URI admin : stopped) {
      assertThrows(
          ConnectException.class, () -> new Socket(admin.getHost(), admin.getPort()).close());
    }
  }

  @Test
  void clusterOutlastsRefusedRequest() {
    assertFails("got broker 2", () -> SHARED.kill(2));
    assertEquals(1, SHARED.leader("orders", 1));
  }

  @Test
  void mistakesSayWhatToDo() {
    assertFails("@RegisterExtension", () -> new IsterCluster().bootstrapServers());
    assertFails("runs already", () -> SHARED.brokers(3));
    assertFails("set ISTER_BIN", () -> DevProcess.start("no-such-ister", List.of(), List.of()));
  }

  @Nested
  class WithInstanceField {
    @RegisterExtension final IsterCluster own = new IsterCluster();

    @Test
    void hasItsOwnCluster() {
      assertFails("no such topic", () -> own.leader("orders", 0));
      stopped.add(URI.create("http://" + own.adminAddr()));
    }
  }

  private static void assertFails(String expected, Executable call) {
    String message = assertThrows(IllegalStateException.class, call).getMessage();
    assertTrue(message.contains(expected), message);
  }
}
