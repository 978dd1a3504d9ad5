import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import preau.lease.Holder;
import preau.v1.Lease.GetTermsResponse;

/**
 * A front-end with made-up users, on the library in deploy/libraries/java.
 *
 * <p>{@code main} stands for a portal, and docs/src/how-to/front-end.md says how to run it. A new
 * portal needs only {@link Holder}. This class adds one lock around the holder and the portal's
 * sessions.
 */
public final class FrontEnd {
  private final Set<String> users = new HashSet<>();
  private final Consumer<String> endSession;
  private final Holder holder;

  /** Keeps a lease. The callback logs a user out whose slot or time is gone, under the lock. */
  public FrontEnd(String holder, Consumer<String> endSession) throws IOException {
    this.endSession = endSession;
    this.holder = Holder.builder().name(holder).onEnd(this::ended).build();
  }

  /** Admits a user if a slot is free. Call it for each request, or the session turns idle. */
  public synchronized boolean enter(String user) {
    if (holder.enter(user)) {
      users.add(user);
    }
    return users.contains(user);
  }

  /** Frees a user's slot, after a logout. */
  public synchronized void leave(String user) {
    users.remove(user);
    holder.leave(user);
  }

  /** Returns the milliseconds that a session has left, once it is time to warn its user. */
  public OptionalLong endsIn(String user) {
    return millis(holder.endsIn(user));
  }

  /** Returns the milliseconds until the cluster reclaims the slots that this holder owes. */
  public OptionalLong reclaimIn() {
    return millis(holder.status().reclaimIn());
  }

  /** Returns the pool's limits of sessions, and the slots that this holder owes. */
  public GetTermsResponse terms() {
    return holder.terms();
  }

  /** Ends all sessions, and returns the lease. */
  public void close() {
    holder.close();
  }

  private synchronized void ended(String user) {
    // The user may have left, and even come back, while this waited for the lock.
    if (users.contains(user) && holder.endsIn(user).filter(Duration::isZero).isPresent()) {
      leave(user);
      endSession.accept(user);
    }
  }

  private static OptionalLong millis(Optional<Duration> time) {
    return time.stream().mapToLong(Duration::toMillis).findAny();
  }

  /** Stands for a portal: 20 users arrive each second, and stay for 2 to 8 s. */
  public static void main(String[] args) throws IOException {
    Map<String, Long> sessions = new HashMap<>();
    Consumer<String> endSession = user -> {
      sessions.remove(user);
      System.out.println("users " + sessions.size());
    };
    // Each running front-end needs a name of its own, which no other machine uses.
    String host = Files.readString(Path.of("/proc/sys/kernel/hostname")).strip();
    var frontEnd = new FrontEnd(System.getenv("PREAU_REGION") + "-java-" + host, endSession);
    Runtime.getRuntime().addShutdownHook(new Thread(frontEnd::close));
    for (long pupil = 0; !frontEnd.holder.status().superseded(); pupil++) {
      synchronized (frontEnd) {
        long now = System.nanoTime() / 1_000_000;
        var ended = sessions.keySet().stream().filter(user -> sessions.get(user) < now);
        ended.toList().forEach(endSession.andThen(frontEnd::leave));
        if (frontEnd.enter("pupil-" + pupil)) {
          sessions.put("pupil-" + pupil, now + 2_000 + (long) (6_000 * Math.random()));
          System.out.println("users " + sessions.size());
        }
      }
      LockSupport.parkNanos(50_000_000);
    }
    frontEnd.close();
  }
}
