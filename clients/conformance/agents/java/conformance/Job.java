package conformance;

import conformance.Protocol.Answer;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/** A client that works in a thread of its own until it is stopped, and is looked at meanwhile. */
abstract class Job {
  private final FutureTask<Void> task =
      new FutureTask<>(
          () -> {
            run();
            return null;
          });
  private volatile boolean stopped;

  /** Works until {@link #isStopped}. What it throws fails the check. */
  abstract void run() throws Exception;

  /** Reports progress. Another thread calls it, and holds the job's monitor. */
  abstract void report(Answer answer);

  Job start() {
    new Thread(task).start();
    return this;
  }

  Job stop() throws InterruptedException {
    stopped = true;
    return this;
  }

  final boolean isStopped() {
    return stopped;
  }

  final Job await() throws InterruptedException, ExecutionException {
    task.get();
    return this;
  }

  /** Stops the job if it has not ended in time. */
  final Job await(long millis) throws InterruptedException, ExecutionException {
    try {
      task.get(millis, TimeUnit.MILLISECONDS);
      return this;
    } catch (TimeoutException e) {
      return stop();
    }
  }

  final void look(Answer answer) throws InterruptedException, ExecutionException {
    if (task.isDone()) {
      await();
    }
    synchronized (this) {
      report(answer);
    }
  }
}
