package conformance;

import conformance.Protocol.Answer;
import conformance.Protocol.Request;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.io.PrintStream;
import java.lang.reflect.InvocationTargetException;
import java.nio.charset.StandardCharsets;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.function.Function;
import org.apache.kafka.common.utils.internals.Exit;

/**
 * One run of a command-line tool of Kafka. Many run in this JVM at once, since a JVM for each would
 * take minutes. So each has its own standard streams, exit code and shutdown hooks, which its
 * threads inherit.
 */
final class Tool extends Job {
  private static final int INTERRUPTED = 130;
  private static final InheritableThreadLocal<Tool> CURRENT = new InheritableThreadLocal<>();

  static {
    System.setOut(redirect(System.out, tool -> tool.stdout));
    System.setErr(redirect(System.err, tool -> tool.stderr));
    System.setIn(
        new InputStream() {
          @Override
          public int read() {
            return CURRENT.get().stdin.read();
          }
        });
    Exit.Procedure end =
        (code, message) -> {
          CURRENT.get().end(code);
          throw new Exited();
        };
    Exit.setExitProcedure(end);
    Exit.setHaltProcedure(end);
    Exit.setShutdownHookAdder((name, hook) -> CURRENT.get().hooks.add(hook));
  }

  private final Request request;
  private final ByteArrayInputStream stdin;
  private final ByteArrayOutputStream stdout = new ByteArrayOutputStream();
  private final ByteArrayOutputStream stderr = new ByteArrayOutputStream();
  private final Queue<Runnable> hooks = new ConcurrentLinkedQueue<>();
  private Integer exit; // Guarded by this. Null while the tool runs.

  /** While set, the tool's threads unwind from an exit, which a real one would not let them do. */
  private volatile boolean muted;

  private Tool(Request request) {
    this.request = request;
    stdin = new ByteArrayInputStream(request.value().getBytes(StandardCharsets.UTF_8));
  }

  /** The request's name is the main class, and its value the standard input. */
  static Job of(Request request) {
    return new Tool(request);
  }

  private static PrintStream redirect(PrintStream own, Function<Tool, ByteArrayOutputStream> of) {
    OutputStream stream =
        new OutputStream() {
          @Override
          public void write(int b) {
            Tool tool = CURRENT.get();
            if (tool == null) {
              own.write(b);
            } else if (!tool.muted) {
              of.apply(tool).write(b);
            }
          }
        };
    return new PrintStream(stream, true, StandardCharsets.UTF_8) {
      @Override
      public void close() {
        // The other tools still need it.
      }
    };
  }

  @Override
  void run() throws ReflectiveOperationException {
    CURRENT.set(this);
    try {
      Object args = request.args().toArray(new String[0]);
      Class.forName(request.name(), true, new FreshTools())
          .getMethod("main", String[].class)
          .invoke(null, args);
      end(0);
    } catch (InvocationTargetException e) {
      e.getCause().printStackTrace();
      end(1);
    }
    muted = false;
    runHooks();
  }

  /** Does what Ctrl-C does. */
  @Override
  Job stop() {
    CURRENT.set(this);
    synchronized (this) {
      exit = exit == null ? INTERRUPTED : exit;
    }
    runHooks();
    CURRENT.remove();
    return this;
  }

  private synchronized void end(int code) {
    if (exit == null) {
      exit = code;
      muted = true;
    }
  }

  private void runHooks() {
    for (Runnable hook = hooks.poll(); hook != null; hook = hooks.poll()) {
      hook.run();
    }
  }

  @Override
  void report(Answer answer) {
    answer.exit = exit == null ? -1 : exit;
    answer.stdout = stdout.toString(StandardCharsets.UTF_8);
    answer.stderr = stderr.toString(StandardCharsets.UTF_8);
  }

  /** Loads the tools' own classes anew, since some keep state in static fields. */
  private static final class FreshTools extends ClassLoader {
    private static final String PACKAGE = "org.apache.kafka.tools.";

    @Override
    protected synchronized Class<?> loadClass(String name, boolean resolve)
        throws ClassNotFoundException {
      if (!name.startsWith(PACKAGE) || name.startsWith(PACKAGE + "api.")) {
        return super.loadClass(name, resolve);
      }
      Class<?> loaded = findLoadedClass(name);
      if (loaded != null) {
        return loaded;
      }
      try (InputStream file = getResourceAsStream(name.replace('.', '/') + ".class")) {
        if (file == null) {
          throw new ClassNotFoundException(name);
        }
        byte[] code = file.readAllBytes();
        return defineClass(name, code, 0, code.length);
      } catch (IOException e) {
        throw new ClassNotFoundException(name, e);
      }
    }
  }

  /** Unwinds a tool that has exited. Few tools catch an Error. */
  private static final class Exited extends Error {
    private static final long serialVersionUID = 1;
  }
}
