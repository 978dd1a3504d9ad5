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

  /** What a call may cost its thread. */
  public enum Patience {
    /** It neither starts nor probes a gate. */
    NONE,
    /** It holds one of the portal's few workers. */
    WORKER,
    /** It may wait for a slot. */
    ALL
  }

  private final Options options;
  private final Map<String, String> variables;
  private final long timeoutNs;
  private final Deque<Connection> idle = new ConcurrentLinkedDeque<>();
  private final ScheduledThreadPoolExecutor timer =
      new ScheduledThreadPoolExecutor(1, Gates::daemon);
  private volatile List<String> addresses;
  private volatile int current;
  private volatile long pausedUntilNs;
  volatile String secret;
  /** On the wall clock; 0 while gates answer. */
  volatile long downSinceS;

  /** Takes the gates of the options, or else starts this machine's with these variables. */
  public Gates(Options options, Map<String, String> variables) {
    this.options = options;
    this.variables = variables;
    timeoutNs = options.timeout.toNanos();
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
        throw code == 2 ? new IllegalArgumentException(why) : new UnavailableException(why, false);
      }
      JsonObject gate = JsonParser.parseString(found).getAsJsonObject();
      secret = Options.readSecret(gate.get("secret_file").getAsString());
      addresses = List.of(gate.get("socket").getAsString());
    } catch (IOException e) {
      throw new UnavailableException("can't start this machine's gate: " + e.getMessage()
          + "; install Préau's package, or set PREAU_PROGRAM to the path of `preau`", false);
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
    int count = addresses.size();
    if (downSinceS != 0) {
      if (patience == Patience.NONE || System.nanoTime() - pausedUntilNs < 0) {
        throw new UnavailableException("no gate answers", false);
      }
      // Only this call probes the gates, so that one page pays the timeouts and not all.
      pausedUntilNs = System.nanoTime() + count * timeoutNs;
    }
    boolean isRefused = false;
    // An interrupt would close the socket, and a logout in such a thread would be lost.
    boolean wasInterrupted = Thread.interrupted();
    try {
      for (int first = current, index = first; index < first + count; index++) {
        String problem;
        try {
          var response = reach(index % count, method, request.toString(), patience);
          JsonObject answer = JsonParser.parseString(response.body()).getAsJsonObject();
          if (response.status() == 200) {
            current = index % count;
            downSinceS = 0;
            return answer;
          }
          isRefused |= response.status() < 500 || method.equals("Release");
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
    } finally {
      if (wasInterrupted) {
        Thread.currentThread().interrupt();
      }
    }
    pausedUntilNs = System.nanoTime() + (isRefused || patience == Patience.NONE ? 0 : PAUSE_NS);
    if (!isRefused && downSinceS == 0) {
      downSinceS = System.currentTimeMillis() / 1000;
    }
    throw new UnavailableException("no gate answers", isRefused);
  }

  private Connection.Response reach(int index, String method, String json, Patience patience)
      throws IOException {
    long startNs = System.nanoTime();
    try {
      return post(index, method, json, patience);
    } catch (SocketTimeoutException e) {
      // After a long garbage collection, a timeout says nothing about the gate.
      if (System.nanoTime() - startNs < timeoutNs + STALL_NS) {
        throw e;
      }
    } catch (IOException e) {
      // The connections that were kept may be stale.
      for (Connection stale = idle.poll(); stale != null; stale = idle.poll()) {
        stale.close();
      }
    }
    try {
      return post(index, method, json, patience);
    } catch (IOException e) {
      if (options.gates != null || patience == Patience.NONE) {
        throw e;
      }
      attach();
      return post(index, method, json, patience);
    }
  }

  private Connection.Response post(int index, String method, String json, Patience patience)
      throws IOException {
    String address = addresses.get(index);
    Connection kept = idle.poll();
    for (; kept != null && !kept.address.equals(address); kept = idle.poll()) {
      kept.close();
    }
    int connectMs = (int) options.connectTimeout.toMillis();
    var connection = kept != null ? kept : new Connection(address, options.tls(), connectMs);
    long startNs = System.nanoTime();
    Future<?> timeout = timer.schedule(connection::close, timeoutNs, TimeUnit.NANOSECONDS);
    try {
      String prefer = patience == Patience.ALL ? "" : "Prefer: wait=0\r\n";
      String headers = "Authorization: Bearer " + secret + "\r\n" + prefer;
      var response = connection.post(method, headers, json);
      idle.push(connection);
      return response;
    } catch (IOException e) {
      connection.close();
      throw System.nanoTime() - startNs < timeoutNs ? e : new SocketTimeoutException("timed out");
    } finally {
      timeout.cancel(false);
    }
  }
}
