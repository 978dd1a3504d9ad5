package preau.lease;

import java.lang.System.Logger.Level;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import preau.v1.Lease.GetTermsResponse;

/**
 * A lease on slots of a pool, kept in the background.
 *
 * <p>Any thread may call any method. Only {@link #close} waits, so an event loop may call all
 * others.
 */
public final class Holder implements AutoCloseable {
  private static final double READY_WITHIN_S = 10;

  private final State state = new State();
  private final Consumer<String> onEnd;
  private final Renewer renewer;
  private final Thread renewing;
  private final Thread ender;

  Holder(Options.Checked options) {
    onEnd = options.onEnd();
    renewer = new Renewer(options, state);
    // Two threads, because a call can hang past the lease's end, and so can onEnd.
    ender = new Thread(this::endSessions, "preau-ends");
    renewing = new Thread(renewer, "preau-lease");
    for (Thread thread : List.of(renewing, ender)) {
      thread.setDaemon(true);
      thread.start();
    }
  }

  /** Returns the options of a new holder. */
  public static Options builder() {
    return new Options();
  }

  /**
   * Completes with the first lease. It fails with a {@link ConnectException} if the lease is
   * refused, or has not come 10 s after the start.
   */
  public CompletableFuture<Holder> ready() {
    return renewer.ready().thenApply(unused -> this);
  }

  /** Admits a user if a slot is free. Call it for each request, or the session turns idle. */
  public boolean enter(String user) {
    return state.enter(Objects.requireNonNull(user, "user"));
  }

  /** Frees a user's slot, after a logout. */
  public void leave(String user) {
    state.leave(user);
  }

  /**
   * Returns the time that a session has left, once it is time to warn its user. It is empty before
   * that, and zero for a user who is not in.
   */
  public Optional<Duration> endsIn(String user) {
    return state.endsIn(user);
  }

  /** Returns the slots, the users and the age of the last answer. */
  public Status status() {
    return state.status(renewer.name);
  }

  /** Returns the cluster's last terms, with the pool's limits of sessions. */
  public GetTermsResponse terms() {
    return state.terms();
  }

  /** Ends all sessions, and returns the lease. If no node answers, the lease expires. */
  public CompletableFuture<Void> closeAsync() {
    state.close();
    // The caller's stages must not run on a thread of the holder.
    return renewer.stopped.thenRunAsync(() -> {});
  }

  /** Does the same as closeAsync, and waits for it. */
  @Override
  public void close() {
    state.close();
    try {
      if (Thread.currentThread() != ender) {
        ender.join();
        renewing.join();
      }
    } catch (InterruptedException error) {
      Thread.currentThread().interrupt();
    }
  }

  private void endSessions() {
    double late = Clock.now() + READY_WITHIN_S;
    while (!state.isClosed()) {
      if (Clock.now() > late) { // the JDK's own timer would outlive an application of Tomcat
        renewer.decided.complete(null);
      }
      List<String> ending = state.ending();
      ending.forEach(this::logOut);
      Thread.interrupted(); // onEnd may have set the flag, and parking would then spin
      LockSupport.parkNanos(ending.isEmpty() ? 50_000_000 : 0);
    }
    renewer.stop.countDown();
  }

  private void logOut(String user) {
    try {
      if (state.isEnding(user)) {
        onEnd.accept(user);
      }
    } catch (Throwable error) { // without this thread, no session would ever end
      Renewer.LOG.log(Level.ERROR, "onEnd has failed, but the user's slot is gone", error);
    }
    state.ended(user);
  }
}
