package preau.connector;

import com.google.gson.JsonObject;
import com.google.gson.JsonParseException;
import com.google.gson.JsonParser;
import java.io.IOException;
import java.net.SocketTimeoutException;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.Deque;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentLinkedDeque;
import java.util.concurrent.Future;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import preau.connector.UnavailableException.Reason;

/**
 * The way to the gates: which one to call, and the pause after none has answered. It is public only
 * for {@code preau.lease}.
 */
public final class Gates {
  private static final System.Logger LOG = System.getLogger("preau");
  /** How long calls fail at once after no gate has answered. */
  private static final long PAUSE_NS = TimeUnit.SECONDS.toNanos(2);
  /** A timeout that fires this much too late shows that the JVM was stalled. */
  private static final long STALL_NS = TimeUnit.MILLISECONDS.toNanos(250);
  private static final long ATTACH_WITHIN_S = 30;
  /** Time for the answer to a probe, beyond the time to connect. */
  private static final long PROBE_NS = TimeUnit.SECONDS.toNanos(1);
  /** The gates' own limit. */
  private static final int MAX_CALL_BYTES = 512 << 10;

  /** What a call may cost its thread. */
  public enum Patience {
    /** It neither starts nor probes a gate. */
    NONE,
    /** It holds one of the portal's few workers. */
    WORKER,
    /** It may wait for a slot. */
    ALL
  }

  private record Call(String method, byte[] json, Patience patience, long timeoutNs) {}

  private final Options options;
  private final Map<String, String> variables;
  private final long timeoutNs;
  private final Call probe;
  private final Deque<Connection> idle = new ConcurrentLinkedDeque<>();
  private final ScheduledThreadPoolExecutor timer =
      new ScheduledThreadPoolExecutor(1, Gates::daemon);
  private volatile List<String> addresses;
  private volatile int current;
  private volatile long pausedUntilNs;
  private volatile boolean isDown;
  private volatile long clockOffsetMs = System.currentTimeMillis() - monotonicMs();
  volatile String secret;

  /** Takes the gates of the options, or else starts this machine's with these variables. */
  public Gates(Options options, Map<String, String> variables) {
    this.options = options;
    this.variables = variables;
    timeoutNs = options.timeout.toNanos();
    long probeNs = options.connectTimeout.toNanos() + PROBE_NS;
    probe = new Call("Touch", "{}".getBytes(StandardCharsets.UTF_8), Patience.NONE, probeNs);
    timer.setRemoveOnCancelPolicy(true);
    // A thread that stayed would outlive an application of Tomcat.
    timer.setKeepAliveTime(1, TimeUnit.SECONDS);
    timer.allowCoreThreadTimeOut(true);
    addresses = options.gates;
    secret = options.secret;
    if (addresses == null) {
      attach();
    }
    current = ThreadLocalRandom.current().nextInt(addresses.size());
  }

  /** Returns a thread that keeps neither the JVM nor a web application alive. */
  public static Thread daemon(Runnable task) {
    Thread thread = new Thread(task, "preau");
    thread.setDaemon(true);
    thread.setContextClassLoader(null);
    return thread;
  }

  /** Gates never see a user's id. All libraries hash it alike. */
  public static String userKey(String id) {
    if (id == null || id.isEmpty()) {
      throw new IllegalArgumentException("preau: a user id must not be empty");
    }
    try {
      MessageDigest sha256 = MessageDigest.getInstance("SHA-256");
      return HexFormat.of().formatHex(sha256.digest(id.getBytes(StandardCharsets.UTF_8)));
    } catch (NoSuchAlgorithmException e) {
      throw new AssertionError("every JVM has SHA-256", e);
    }
  }

  /** Returns whether the last call and its probes have found no gate. */
  public boolean isDown() {
    return isDown;
  }

  /** Returns the wall clock in seconds, as if it had not been set back since the last answer. */
  long nowS() {
    return Math.max(System.currentTimeMillis(), monotonicMs() + clockOffsetMs) / 1000;
  }

  private static long monotonicMs() {
    return TimeUnit.NANOSECONDS.toMillis(System.nanoTime());
  }

  private synchronized void attach() {
    var command = new ProcessBuilder();
    command.environment().putAll(variables);
    String program = command.environment().getOrDefault("PREAU_PROGRAM", "");
    command.command(program.isEmpty() ? "preau" : program, "gate", "attach", "--output=json");
    try {
      Process process = command.start();
      Future<?> watch =
          timer.schedule(process.toHandle()::destroyForcibly, ATTACH_WITHIN_S, TimeUnit.SECONDS);
      process.onExit().thenRun(() -> watch.cancel(false));
      process.getOutputStream().close();
      String found = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
      String why = new String(process.getErrorStream().readAllBytes(), StandardCharsets.UTF_8);
      int code = process.onExit().join().exitValue();
      if (code != 0) {
        why = why.strip().replaceFirst("^error: ", "");
        throw code == 2 ? new IllegalArgumentException(why) : new UnavailableException(why);
      }
      JsonObject gate = JsonParser.parseString(found).getAsJsonObject();
      secret = Options.readSecret(gate.get("secret_file").getAsString());
      addresses = List.of(gate.get("socket").getAsString());
    } catch (IOException e) {
      throw new UnavailableException("can't start this machine's gate: " + e.getMessage()
          + "; install Préau's package, or set PREAU_PROGRAM to the path of `preau`");
    }
    try {
      // The gate stays for as long as a process lives that has connected.
      new Connection(addresses.get(0), null, 0).close();
    } catch (IOException e) {
      // It has just stopped, and the next call starts another.
    }
  }

  /**
   * Tries each gate once, starting with the one that answered last.
   *
   * @throws UnavailableException if none answers
   */
  public JsonObject call(String method, JsonObject request, Patience patience) {
    byte[] json = request.toString().getBytes(StandardCharsets.UTF_8);
    if (json.length > MAX_CALL_BYTES) {
      String why = "the call has more than " + MAX_CALL_BYTES + " bytes";
      throw new UnavailableException(why, Reason.INVALID);
    }
    var call = new Call(method, json, patience, timeoutNs);
    int count = addresses.size();
    if (isDown) {
      if (patience == Patience.NONE || System.nanoTime() - pausedUntilNs < 0) {
        throw new UnavailableException("no gate answers");
      }
      // Only this call tries the gates, so that one page pays the timeouts and not all.
      pausedUntilNs = System.nanoTime() + count * (timeoutNs + probe.timeoutNs());
    }
    boolean isRefused = false;
    boolean isInvalid = false;
    // An interrupt would close the socket, and a logout in such a thread would be lost.
    boolean wasInterrupted = Thread.interrupted();
    try {
      for (int first = current, index = first; index < first + count; index++) {
        String problem;
        try {
          var response = reach(index % count, call);
          isRefused |= response.status() < 500;
          isInvalid |= response.status() == 400 || response.status() == 413;
          JsonObject answer = JsonParser.parseString(response.body()).getAsJsonObject();
          if (response.status() == 200) {
            current = index % count;
            isDown = false;
            clockOffsetMs = System.currentTimeMillis() - monotonicMs();
            return answer;
          }
          problem = "HTTP " + response.status() + ": " + answer.get("message");
        } catch (JsonParseException | IllegalStateException e) {
          // Gson's message can quote the answer, with the user's token.
          problem = "unreadable answer";
        } catch (IOException | IllegalArgumentException | UnavailableException e) {
          problem = e.toString();
        }
        String address = addresses.get(index % count);
        String line = String.format("preau: %s/%s failed: %.300s", address, method, problem);
        LOG.log(System.Logger.Level.WARNING, line.replaceAll("\\p{Cc}", " "));
      }
      if (patience == Patience.NONE) {
        throw new UnavailableException("no gate answers");
      }
      // An interrupt during the call may be why it has failed.
      wasInterrupted |= Thread.interrupted();
      isRefused = isRefused || probe();
    } finally {
      if (wasInterrupted) {
        Thread.currentThread().interrupt();
      }
    }
    pausedUntilNs = System.nanoTime() + PAUSE_NS;
    isDown = !isRefused;
    if (isRefused) {
      Reason reason = isInvalid ? Reason.INVALID : Reason.REFUSED;
      throw new UnavailableException("no gate takes the call", reason);
    }
    throw new UnavailableException("no gate answers");
  }

  /** Returns whether a gate answers a call in which no user has had a say. */
  private boolean probe() {
    for (int index = 0; index < addresses.size(); index++) {
      try {
        if (reach(index, probe).status() < 500) {
          return true;
        }
      } catch (IOException | IllegalArgumentException e) {
        // The call before has logged what is wrong with this gate.
      }
    }
    return false;
  }

  private Connection.Response reach(int index, Call call) throws IOException {
    long startNs = System.nanoTime();
    try {
      return post(index, call);
    } catch (SocketTimeoutException e) {
      // After a long garbage collection, a timeout says nothing about the gate.
      if (System.nanoTime() - startNs < call.timeoutNs() + STALL_NS) {
        throw e;
      }
    } catch (IOException e) {
      // The connections that were kept may be stale.
      for (Connection stale = idle.poll(); stale != null; stale = idle.poll()) {
        stale.close();
      }
    }
    try {
      return post(index, call);
    } catch (IOException e) {
      if (options.gates != null || call.patience() == Patience.NONE) {
        throw e;
      }
      attach();
      return post(index, call);
    }
  }

  private Connection.Response post(int index, Call call) throws IOException {
    String address = addresses.get(index);
    Connection kept = idle.poll();
    for (; kept != null && !kept.address.equals(address); kept = idle.poll()) {
      kept.close();
    }
    int connectMs = (int) options.connectTimeout.toMillis();
    var connection = kept != null ? kept : new Connection(address, options.tls(), connectMs);
    long startNs = System.nanoTime();
    Future<?> timeout = timer.schedule(connection::close, call.timeoutNs(), TimeUnit.NANOSECONDS);
    try {
      String prefer = call.patience() == Patience.ALL ? "" : "Prefer: wait=0\r\n";
      String headers = "Authorization: Bearer " + secret + "\r\n" + prefer;
      var response = connection.post(call.method(), headers, call.json());
      idle.push(connection);
      return response;
    } catch (IOException e) {
      connection.close();
      boolean isLate = System.nanoTime() - startNs >= call.timeoutNs();
      throw isLate ? new SocketTimeoutException("timed out") : e;
    } finally {
      timeout.cancel(false);
    }
  }
}
