package preau.connector;

import com.google.gson.JsonArray;
import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import com.google.gson.JsonPrimitive;
import jakarta.servlet.FilterChain;
import jakarta.servlet.ServletException;
import jakarta.servlet.http.HttpFilter;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import jakarta.servlet.http.HttpSession;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicLong;
import preau.connector.UnavailableException.Reason;

/** Servlet filter that asks a gate about each request. Map it after the portal's login. */
public class PreauFilter extends HttpFilter {
  private static final long serialVersionUID = 1L;
  private static final String FILTER = "preau.filter";
  private static final Visit LOGGED_OUT = new Visit("", "");
  private static final int MAX_RECENT = 100_000;
  /** Longest form of the waiting page. */
  private static final int MAX_BODY_BYTES = 16_384;
  /** Requests without any user after which the filter logs a warning. */
  private static final int ANONYMOUS_REQUESTS = 20;
  private static final String UNAVAILABLE_TEXT =
      "Le portail est momentanément indisponible. Réessayez dans quelques instants.\n"
          + "The portal is unavailable for the moment. Please try again shortly.\n";
  private static final String INVALID_TEXT =
      "Cette requête est trop longue ou incorrecte.\nThis request is too long or invalid.\n";

  /** A session's user, and their proof if their client keeps no cookie of ours. */
  private record Visit(String key, String proof) {}

  private final transient Client client;
  private final boolean admitWhenUnavailable;
  /** The session that each user used last, by creation time: unlike the id, it never changes. */
  private final transient Map<String, Long> lastSessions =
      Collections.synchronizedMap(new Recent<>());
  /** By session id, or else by key. A write to a shared session store could undo a logout. */
  private final transient Map<String, Visit> visits = Collections.synchronizedMap(new Recent<>());
  private final AtomicLong anonymous = new AtomicLong();
  private transient volatile Proofs proofs;
  private volatile boolean hasSeenUser;

  /** Creates the filter with the options of the environment. */
  public PreauFilter() {
    this(Client.builder().build(), "refuse");
  }

  /**
   * Creates the filter.
   *
   * @param whenUnavailable what newcomers get in an outage: {@code admit} or {@code refuse}
   */
  public PreauFilter(Client client, String whenUnavailable) {
    if (client == null) {
      throw Options.bad("client", null, "pass the result of Client.builder()");
    }
    this.client = client;
    admitWhenUnavailable = "admit".equals(whenUnavailable);
    if (!admitWhenUnavailable && !"refuse".equals(whenUnavailable)) {
      throw Options.bad("whenUnavailable", whenUnavailable, "choose \"admit\" or \"refuse\"");
    }
  }

  /**
   * Returns the user's id, or null to let the request pass. So do "" and "0".
   *
   * <p>Don't call {@code getParameter} here: it consumes a form's body.
   */
  protected String user(HttpServletRequest request) {
    return request.getRemoteUser();
  }

  /** Returns the name of the user's class, or null for the gate's default. */
  protected String userClass(HttpServletRequest request) {
    return null;
  }

  /**
   * Returns true during work such as a quiz, for which the session's limits wait, false on the
   * page after it, and else null.
   */
  protected Boolean atWork(HttpServletRequest request) {
    return null;
  }

  /** Returns true if the request starts a clock, and so must never pass late. */
  protected Boolean startsWork(HttpServletRequest request) {
    return null;
  }

  /**
   * Returns whether an expired session releases its user.
   *
   * <p>Return false if the user may be active on another server or portal. The gate then frees
   * the slot when the user is idle everywhere.
   */
  protected boolean releaseOnExpiry() {
    return true;
  }

  /** Releases the session's user, for a logout that keeps the session. Never throws or blocks. */
  public static void logout(HttpSession session) {
    if (session != null) {
      end(session, false);
    }
  }

  static void end(HttpSession session, boolean expired) {
    try {
      if (session.getServletContext().getAttribute(FILTER) instanceof PreauFilter filter) {
        Visit last = filter.visits.replace(session.getId(), LOGGED_OUT);
        if (last != null && last != LOGGED_OUT) {
          filter.release(last.key(), session, expired);
        }
      }
    } catch (IllegalStateException e) {
      // The session is invalid already, so the listener has released its user.
    }
  }

  static void move(String oldId, HttpSession session) {
    if (session.getServletContext().getAttribute(FILTER) instanceof PreauFilter filter) {
      Visit last = filter.visits.remove(oldId);
      if (last != null) {
        filter.visits.put(session.getId(), last);
      }
    }
  }

  private void release(String key, HttpSession session, boolean expired) {
    Long created = session.getCreationTime();
    // A session that was left open at school must not end the one that the user has at home.
    boolean usedLast = lastSessions.remove(key, created) || !lastSessions.containsKey(key);
    if (!expired || usedLast && releaseOnExpiry()) {
      client.releaseKey(key);
    }
  }

  @Override
  public void init() {
    getServletContext().setAttribute(FILTER, this);
  }

  /** Stops releasing: a server that shuts down ends sessions that continue on other servers. */
  @Override
  public void destroy() {
    getServletContext().removeAttribute(FILTER);
  }

  @Override
  protected void doFilter(
      HttpServletRequest request, HttpServletResponse response, FilterChain chain)
      throws IOException, ServletException {
    String id = user(request);
    boolean hasUser = id != null && !id.isEmpty() && !id.equals("0");
    if (hasUser) {
      hasSeenUser = true;
    } else if (!hasSeenUser && anonymous.incrementAndGet() == ANONYMOUS_REQUESTS) {
      System.getLogger("preau").log(System.Logger.Level.WARNING,
          "preau: no user in the first " + ANONYMOUS_REQUESTS + " requests; check `user`");
    }
    String base = request.getContextPath();
    boolean isRelayed = request.getRequestURI().startsWith(base + "/preau/");
    String key = hasUser ? Gates.userKey(id) : "";
    if (!hasUser && !isRelayed || passes(key, isRelayed, request, response)) {
      chain.doFilter(request, response);
    }
  }

  /** Returns whether the request passes. If it doesn't, the response has been written. */
  private boolean passes(
      String key, boolean isRelayed, HttpServletRequest request, HttpServletResponse response)
      throws IOException {
    Gates gates = client.gates;
    if (proofs == null || !proofs.secret.equals(gates.secret)) {
      proofs = new Proofs(gates.secret);
    }
    HttpSession session = key.isEmpty() ? null : request.getSession(false);
    String login = session == null ? "" : noteSession(key, session);
    String visitId = session == null ? key : session.getId();
    Visit last = key.isEmpty() ? null : visits.putIfAbsent(visitId, new Visit(key, ""));
    String shown = last == LOGGED_OUT ? "" : proofs.in(request.getCookies());
    String text = shown.isEmpty() && last != null ? last.proof() : shown;
    Proofs.Proof proof = proofs.open(key + "~" + login, text);
    Boolean atWork = key.isEmpty() ? null : atWork(request);
    long now = System.currentTimeMillis() / 1000;
    if (!isRelayed && proof.isFresh(now, atWork)) {
      return true;
    }
    JsonObject call = describe(request, !key.isEmpty(), isRelayed);
    call.addProperty("user", key);
    call.addProperty("proof", text);
    call.addProperty("session", login);
    call.addProperty("unix_s", now);
    call.addProperty("at_work", atWork);
    JsonObject verdict;
    try {
      verdict = gates.call("Check", call, Gates.Patience.WORKER);
    } catch (UnavailableException e) {
      // A user whose session has ended could otherwise stay in by spoiling each call.
      if (e.reason == Reason.INVALID) {
        return sendText(response, 400, INVALID_TEXT);
      }
      boolean admits = admitWhenUnavailable && e.reason == Reason.OUTAGE;
      if (!isRelayed && (admits || proof.isKept(gates.nowS()))) {
        return true;
      }
      response.setHeader("Retry-After", "5");
      return sendText(response, 503, UNAVAILABLE_TEXT);
    }
    if (!isRelayed) {
      String kept = shown.isEmpty() ? verdict.get("proof").getAsString() : "";
      visits.put(visitId, new Visit(key, kept));
    }
    for (JsonElement line : verdict.getAsJsonArray("headers")) {
      String[] header = line.getAsString().split(": ", 2);
      if (header[0].equals("set-cookie")) {
        response.addHeader(header[0], header[1]);
      } else {
        response.setHeader(header[0], header[1]);
      }
    }
    if (verdict.get("ends_in_s") instanceof JsonPrimitive left) {
      request.setAttribute("preau.endsIn", Duration.ofSeconds(left.getAsLong()));
    }
    return verdict.get("passes").getAsBoolean()
        || send(response, verdict.get("status").getAsInt(), verdict.get("body").getAsString());
  }

  /** Returns what tells this login from the user's others. */
  private String noteSession(String key, HttpSession session) {
    try {
      lastSessions.put(key, session.getCreationTime());
      return Long.toString(session.getCreationTime());
    } catch (IllegalStateException e) {
      // Another request has just ended the session. That must not fail a submission.
      return "";
    }
  }

  private JsonObject describe(HttpServletRequest request, boolean hasUser, boolean isRelayed)
      throws IOException {
    var headers = new JsonArray();
    for (String name : Collections.list(request.getHeaderNames())) {
      if (!name.equalsIgnoreCase("authorization")) {
        Collections.list(request.getHeaders(name)).forEach(it -> headers.add(name + ": " + it));
      }
    }
    String query = Objects.toString(request.getQueryString(), "");
    byte[] body = isRelayed ? request.getInputStream().readNBytes(MAX_BODY_BYTES) : new byte[0];
    var call = new JsonObject();
    call.addProperty("class", hasUser ? userClass(request) : null);
    call.addProperty("starts_work", hasUser ? startsWork(request) : null);
    call.addProperty("method", request.getMethod());
    call.addProperty("uri", request.getRequestURI() + (query.isEmpty() ? "" : "?" + query));
    call.add("headers", headers);
    call.addProperty("body", new String(body, StandardCharsets.UTF_8));
    call.addProperty("address", request.getRemoteAddr());
    call.addProperty("is_https", request.isSecure());
    call.addProperty("base", request.getContextPath());
    return call;
  }

  private static boolean sendText(HttpServletResponse response, int status, String text)
      throws IOException {
    response.setHeader("Cache-Control", "no-store");
    response.setContentType("text/plain; charset=utf-8");
    return send(response, status, text);
  }

  private static boolean send(HttpServletResponse response, int status, String text)
      throws IOException {
    response.setStatus(status);
    response.getOutputStream().write(text.getBytes(StandardCharsets.UTF_8));
    return false;
  }

  /** LRU map. With a shared session store, this server never hears of most sessions' end. */
  private static final class Recent<V> extends LinkedHashMap<String, V> {
    private static final long serialVersionUID = 1L;

    Recent() {
      super(16, 0.75f, true);
    }

    @Override
    protected boolean removeEldestEntry(Map.Entry<String, V> eldest) {
      return size() > MAX_RECENT;
    }
  }
}
