package preau.connector;

import jakarta.servlet.FilterChain;
import jakarta.servlet.ServletException;
import jakarta.servlet.http.HttpFilter;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import jakarta.servlet.http.HttpSession;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CompletionException;

/** Servlet filter that sends waiting users to their page. Map it after the portal's login. */
public class PreauFilter extends HttpFilter {
  private static final long serialVersionUID = 1L;
  private static final String FILTER = "preau.filter";
  private static final String LAST_ANSWER = "preau";
  private static final int MAX_RECENT_USERS = 100_000;
  private static final Set<String> READS = Set.of("GET", "HEAD", "OPTIONS");
  private static final String UNAVAILABLE_RETRY_S = "5";
  private static final String UNAVAILABLE_TEXT =
      "Le portail est momentanément indisponible. Réessayez dans quelques instants.\n"
          + "The portal is unavailable for the moment. Please try again shortly.\n";
  private static final String WAITING_TEXT =
      "Le portail est complet. Rechargez la page pour voir votre place.\n"
          + "The portal is full. Reload the page to see your place.\n";

  private final transient Client client;
  private final boolean admitWhenUnavailable;
  /** The session that each user used last, by creation time: unlike the id, it never changes. */
  private final transient Map<String, Long> lastSessions =
      Collections.synchronizedMap(new RecentUsers());

  /**
   * Creates the filter.
   *
   * @param whenUnavailable what happens when no gate answers: {@code admit} or {@code refuse}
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
   * Returns the user's id, or null to let the request pass.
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
      Object filter = session.getServletContext().getAttribute(FILTER);
      Object last = session.getAttribute(LAST_ANSWER);
      if (filter instanceof PreauFilter && last instanceof LastAnswer) {
        ((PreauFilter) filter).release(((LastAnswer) last).key(), session, expired);
        session.removeAttribute(LAST_ANSWER);
      }
    } catch (IllegalStateException e) {
      // The session is invalid already, so the listener has released its user.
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
    if (id == null || id.isEmpty() || passes(id, request, response)) {
      chain.doFilter(request, response);
    }
  }

  /** Returns whether the request passes. If it doesn't, the response has been written. */
  private boolean passes(String id, HttpServletRequest request, HttpServletResponse response)
      throws IOException {
    String key = Client.userKey(id);
    HttpSession session = request.getSession(false);
    LastAnswer last = recall(session, key);
    // Only an admission is reused: a user who comes back from the waiting page may be in by now.
    if (last.admitted() && System.currentTimeMillis() < last.untilMs()) {
      return true;
    }
    boolean submission = !READS.contains(request.getMethod());
    String query = request.getQueryString();
    String returnPath = request.getRequestURI() + (query == null ? "" : "?" + query);
    Answer answer;
    try {
      answer = client.acquire(id, userClass(request), returnPath, last.token()).join();
    } catch (CompletionException e) {
      if (submission || last.admitted() || admitWhenUnavailable) {
        return true;
      }
      response.setHeader("Retry-After", UNAVAILABLE_RETRY_S);
      return turnAway(response, 503, UNAVAILABLE_TEXT);
    }
    long untilMs = System.currentTimeMillis() + answer.askInS() * 1000;
    remember(session, new LastAnswer(key, answer.token(), answer.admitted(), untilMs));
    if (answer.admitted() || submission) {
      return true;
    }
    if (!answer.waitUrl().isEmpty() && isPage(request)) {
      response.setHeader("Location", answer.waitUrl());
      return turnAway(response, 303, "");
    }
    response.setHeader("Retry-After", Long.toString(Math.max(1, answer.askInS())));
    return turnAway(response, 429, WAITING_TEXT);
  }

  private LastAnswer recall(HttpSession session, String key) {
    try {
      if (session != null) {
        lastSessions.put(key, session.getCreationTime());
        Object last = session.getAttribute(LAST_ANSWER);
        if (last instanceof LastAnswer && ((LastAnswer) last).key().equals(key)) {
          return (LastAnswer) last;
        }
      }
    } catch (IllegalStateException e) {
      // Another request has just ended the session. That must not fail a submission.
    }
    return new LastAnswer(key, "", false, 0);
  }

  private static void remember(HttpSession session, LastAnswer last) {
    try {
      if (session != null) {
        session.setAttribute(LAST_ANSWER, last);
      }
    } catch (IllegalStateException e) {
      // The session ended during the call. The gate frees the slot when it is idle.
    }
  }

  private static boolean isPage(HttpServletRequest request) {
    // Browsers send Sec-Fetch-Mode over HTTPS only.
    String mode = request.getHeader("Sec-Fetch-Mode");
    boolean navigates = mode == null
        ? Objects.toString(request.getHeader("Accept"), "").contains("text/html")
        : mode.equals("navigate");
    return navigates && !request.getMethod().equals("OPTIONS");
  }

  private static boolean turnAway(HttpServletResponse response, int status, String text)
      throws IOException {
    response.setStatus(status);
    response.setHeader("Cache-Control", "no-store");
    response.setContentType("text/plain; charset=utf-8");
    response.getOutputStream().write(text.getBytes(StandardCharsets.UTF_8));
    return false;
  }

  /** LRU map. With a shared session store, this server never hears of most sessions' end. */
  private static final class RecentUsers extends LinkedHashMap<String, Long> {
    private static final long serialVersionUID = 1L;

    RecentUsers() {
      super(16, 0.75f, true);
    }

    @Override
    protected boolean removeEldestEntry(Map.Entry<String, Long> eldest) {
      return size() > MAX_RECENT_USERS;
    }
  }
}
