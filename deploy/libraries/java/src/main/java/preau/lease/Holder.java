package preau.lease;

import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import com.google.gson.JsonPrimitive;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import preau.connector.Gates;
import preau.connector.Gates.Patience;
import preau.connector.UnavailableException;

/**
 * Admits a portal's users through the gate of its machine, and follows their sessions.
 *
 * <p>Any thread may call any method. None waits for the network or for a slot.
 */
public final class Holder implements AutoCloseable {
  /** A gate may take 1.5 s to confirm a seat. */
  static final long TIMEOUT_MS = 2000;
  private static final long LOOK_EVERY_MS = 250;
  private static final long READY_WITHIN_NS = TimeUnit.SECONDS.toNanos(10);
  private static final int MAX_REFUSED = 100_000;

  /** A gate's last answer. */
  private static final class Seat {
    final String user;
    volatile String proof;
    volatile long askedMs;
    volatile long askedNs;
    volatile long cacheMs;
    /** For how long the user stays in while the gate doesn't answer. */
    volatile long keptMs;
    volatile Long endsMs;
    volatile boolean wasActive;
    /** In another process. */
    volatile boolean hasLeft;

    Seat(String user, String proof) {
      this.user = user;
      this.proof = proof;
    }

    boolean isFresh(long marginMs) {
      return ageMs() < Math.min(cacheMs - marginMs, keptMs);
    }

    boolean isKept() {
      return ageMs() < keptMs;
    }

    /** The wall clock can be set back, and the monotonic one stops while the machine sleeps. */
    long ageMs() {
      long awakeMs = TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - askedNs);
      return Math.max(System.currentTimeMillis() - askedMs, awakeMs);
    }
  }

  private final Gates gates;
  private final Consumer<String> onEnd;
  private final Map<String, Seat> seats = new ConcurrentHashMap<>();
  /** Their tickets outlast a crash of the gate. */
  private final Map<String, String> refused = new ConcurrentHashMap<>();
  private final Set<String> ending = ConcurrentHashMap.newKeySet();
  private final CompletableFuture<Holder> ready = new CompletableFuture<>();
  /** A thread of its own, because onEnd may hang. It has the portal's class loader. */
  private final ExecutorService logouts;
  private volatile JsonObject status = new JsonObject();
  private volatile long statusNs;
  private volatile boolean isClosed;

  Holder(Gates gates, Consumer<String> onEnd) {
    this.gates = gates;
    this.onEnd = onEnd;
    ClassLoader loader = Thread.currentThread().getContextClassLoader();
    logouts = new ThreadPoolExecutor(0, 1, 0, TimeUnit.SECONDS, new LinkedBlockingQueue<>(), it -> {
      Thread thread = Gates.daemon(it);
      thread.setContextClassLoader(loader);
      return thread;
    });
    readStatus();
    Gates.daemon(this::followAll).start();
    Gates.daemon(this::expireAll).start();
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
    // The caller's stages must not run on the holder's thread.
    return isSet("is_ready")
        ? CompletableFuture.completedFuture(this)
        : ready.whenCompleteAsync((holder, error) -> {});
  }

  /** Admits a user, or keeps their place in the queue. Call it for each request. */
  public boolean enter(String user) {
    String key = Gates.userKey(user);
    Seat seat = seats.get(key);
    if (seat != null) {
      seat.wasActive = true;
      // The thread falls this far behind only after a sleep or a freeze.
      if (seat.isFresh(-TIMEOUT_MS - 1000) || follow(key, seat, Patience.NONE)) {
        return true;
      }
    }
    if (isClosed || ending.contains(key) || name().isEmpty()) {
      return false;
    }
    seat = new Seat(user, Optional.ofNullable(refused.remove(key)).orElse(""));
    try {
      if (ask(key, seat, null, Patience.NONE)) {
        seats.putIfAbsent(key, seat);
        return true;
      }
    } catch (UnavailableException e) {
      // No newcomer enters uncounted.
    }
    if (refused.size() >= MAX_REFUSED) {
      refused.clear();
    }
    refused.put(key, seat.proof);
    return false;
  }

  /** Frees a user's slot or place, after a logout. */
  public void leave(String user) {
    String key = Gates.userKey(user);
    seats.remove(key);
    refused.remove(key);
    var request = new JsonObject();
    request.addProperty("user", key);
    try {
      gates.call("Release", request, Patience.NONE);
    } catch (UnavailableException e) {
      // The gate frees a seat that no holder follows.
    }
  }

  /**
   * Returns the time that a session has left, once it is time to warn its user. It is empty before
   * that, and zero for a user who is not in.
   */
  public Optional<Duration> endsIn(String user) {
    Seat seat = seats.get(Gates.userKey(user));
    return Optional.ofNullable(seat == null ? Long.valueOf(0) : seat.endsMs)
        .map(it -> Duration.ofMillis(Math.max(0, it - System.currentTimeMillis())));
  }

  /** Returns the gate's slots and users, and the age of the cluster's last answer. */
  public Status status() {
    return new Status(name(), count("slots"), count("target"), count("users"), count("refused"),
        count("owed"), time("reclaim_in"),
        time("answer_age").map(it -> it.plusNanos(System.nanoTime() - statusNs)),
        isSet("superseded"));
  }

  /** Does the same as close, which never waits. */
  public CompletableFuture<Void> closeAsync() {
    close();
    return CompletableFuture.completedFuture(null);
  }

  /** Stops following. The gate keeps the seats for the next process, for a minute. */
  @Override
  public void close() {
    isClosed = true;
    seats.clear();
    ready.completeExceptionally(new ConnectException("the holder is closed"));
  }

  private boolean ask(String key, Seat seat, Boolean wasActive, Patience patience) {
    long nowMs = System.currentTimeMillis();
    final long nowNs = System.nanoTime();
    var request = new JsonObject();
    request.addProperty("user", key);
    request.addProperty("proof", seat.proof);
    request.addProperty("unix_s", nowMs / 1000);
    request.addProperty("was_active", wasActive);
    JsonObject verdict = gates.call("Check", request, patience);
    seat.proof = verdict.get("proof").getAsString();
    seat.cacheMs = 1000 * verdict.get("cache_s").getAsLong();
    seat.keptMs = keptMs(seat.proof);
    seat.askedMs = nowMs;
    seat.askedNs = nowNs;
    seat.endsMs = verdict.get("ends_in_s") instanceof JsonPrimitive left
        ? Long.valueOf(nowMs + 1000 * left.getAsLong())
        : null;
    return verdict.get("passes").getAsBoolean();
  }

  /** Reads a proof, which begins with "MAC~made~fresh~kept~", or is empty. */
  private static long keptMs(String proof) {
    String[] it = proof.split("~");
    return proof.isEmpty() ? 0 : 1000 * (Long.parseLong(it[3]) - Long.parseLong(it[1]));
  }

  /** Returns whether a user is still in. Without an answer, the last one decides. */
  private boolean follow(String key, Seat seat, Patience patience) {
    boolean wasActive = seat.wasActive;
    seat.wasActive = false;
    try {
      if (ask(key, seat, wasActive, patience)) {
        seat.hasLeft = false;
        return true;
      }
    } catch (UnavailableException e) {
      seat.wasActive |= wasActive;
      if (seat.isKept()) {
        return true;
      }
    }
    end(key, seat);
    return false;
  }

  private void end(String key, Seat seat) {
    if (seats.remove(key, seat) && !seat.hasLeft) {
      ending.add(key);
      logouts.execute(() -> logOut(key, seat.user));
    }
  }

  private void followAll() {
    long startNs = System.nanoTime();
    while (!isClosed) {
      if (isSet("is_ready")) {
        ready.complete(this);
      } else if (isSet("is_refused") || System.nanoTime() - startNs > READY_WITHIN_NS) {
        String why = status.has("failure") ? status.get("failure").getAsString() : "";
        ready.completeExceptionally(new ConnectException((why.isEmpty() ? "no node answered" : why)
            + ". `preau status` with the same options may say more"));
      }
      LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(ready.isDone() ? LOOK_EVERY_MS : 10));
      readStatus();
      seats.forEach((key, seat) -> {
        // Early, so that no request has to wait for the answer.
        if (!seat.isFresh(2 * LOOK_EVERY_MS)) {
          follow(key, seat, Patience.WORKER);
        }
      });
    }
  }

  /** Has a thread of its own, because a call to a frozen gate takes seconds. */
  private void expireAll() {
    while (!isClosed) {
      LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(LOOK_EVERY_MS));
      // A gate that answers may have renewed the lease while this process was frozen.
      if (gates.isDown()) {
        seats.forEach((key, seat) -> {
          if (!seat.isKept()) {
            end(key, seat);
          }
        });
      }
    }
  }

  private void readStatus() {
    var request = new JsonObject();
    request.add("last_logout", status.get("last_logout"));
    try {
      status = gates.call("LocalStatus", request, Patience.WORKER);
      statusNs = System.nanoTime();
    } catch (UnavailableException e) {
      return;
    }
    for (JsonElement key : status.getAsJsonArray("left")) {
      Seat seat = seats.get(key.getAsString());
      if (seat != null) {
        seat.hasLeft = true;
        seat.cacheMs = 0;
        seat.keptMs = 0;
      }
    }
  }

  private void logOut(String key, String user) {
    try {
      onEnd.accept(user);
    } catch (Throwable error) { // the user could otherwise never enter again
      System.getLogger("preau")
          .log(System.Logger.Level.ERROR, "onEnd has failed, but the user's slot is gone", error);
    }
    ending.remove(key);
  }

  private String name() {
    return status.get("name") instanceof JsonPrimitive it ? it.getAsString() : "";
  }

  private boolean isSet(String field) {
    return status.get(field) instanceof JsonPrimitive it && it.getAsBoolean();
  }

  private long count(String field) {
    return status.get(field) instanceof JsonPrimitive it ? it.getAsLong() : 0;
  }

  private Optional<Duration> time(String field) {
    return status.get(field) instanceof JsonPrimitive it
        ? Optional.of(Duration.ofMillis((long) (1000 * it.getAsDouble())))
        : Optional.empty();
  }
}
