package portal;

import com.google.gson.Gson;
import jakarta.servlet.AsyncContext;
import jakarta.servlet.FilterRegistration;
import jakarta.servlet.ServletContext;
import jakarta.servlet.ServletContextEvent;
import jakarta.servlet.ServletContextListener;
import jakarta.servlet.annotation.WebListener;
import jakarta.servlet.http.HttpServlet;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import jakarta.servlet.http.HttpSession;
import java.io.IOException;
import java.io.PrintWriter;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ForkJoinPool;
import java.util.concurrent.Semaphore;
import java.util.function.Consumer;
import preau.connector.Client;
import preau.connector.PreauFilter;

/** Example portal on Tomcat. Its login trusts any name. */
@WebListener
public final class Portal extends HttpServlet implements ServletContextListener {
  private static final long serialVersionUID = 1L;
  private static final Set<String> EXEMPT =
      Set.of("/health", "/login", "/logout", "/touch", "/expire", "/async");

  private transient Client client;

  @Override
  public void contextInitialized(ServletContextEvent event) {
    try {
      connect(event.getServletContext());
    } catch (IllegalArgumentException e) {
      // Tomcat would keep running, and answer 404.
      System.err.println(e.getMessage());
      Runtime.getRuntime().halt(1);
    }
    var routes = event.getServletContext().addServlet("portal", this);
    routes.setAsyncSupported(true);
    routes.addMapping("/");
  }

  private void connect(ServletContext context) {
    client = Client.builder().build();
    PreauFilter guard = new PreauFilter(client, System.getenv("PREAU_WHEN_UNAVAILABLE")) {
      @Override
      protected String user(HttpServletRequest request) {
        return EXEMPT.contains(request.getServletPath()) ? null : loggedInUser(request);
      }

      @Override
      protected String userClass(HttpServletRequest request) {
        return loggedInUser(request).startsWith("prof-") ? "teachers" : null;
      }

      @Override
      protected Boolean atWork(HttpServletRequest request) {
        return Map.of("/quiz", true, "/marks", false).get(request.getServletPath());
      }

      @Override
      protected Boolean startsWork(HttpServletRequest request) {
        return request.getServletPath().equals("/quiz") && "start".equals(request.getQueryString());
      }
    };
    FilterRegistration.Dynamic filter = context.addFilter("preau", guard);
    filter.setAsyncSupported(true);
    filter.addMappingForUrlPatterns(null, true, "/*");
    // Logout needs no code: session.invalidate() releases the user.
  }

  private static String loggedInUser(HttpServletRequest request) {
    HttpSession session = request.getSession(false);
    return session == null ? null : (String) session.getAttribute("user");
  }

  @Override
  protected void service(HttpServletRequest request, HttpServletResponse response)
      throws IOException {
    response.setContentType("text/plain; charset=utf-8");
    if (request.getServletPath().equals("/save")) {
      response.getOutputStream().write(request.getInputStream().readAllBytes());
      return;
    }
    PrintWriter out = response.getWriter();
    switch (request.getServletPath()) {
      case "/health":
        break;
      case "/busy":
        // Lets a test see a portal whose own work fills the common pool.
        for (int nth = 0; nth < ForkJoinPool.getCommonPoolParallelism(); nth++) {
          ForkJoinPool.commonPool().execute(new Semaphore(0)::acquireUninterruptibly);
        }
        break;
      case "/login":
        logIn(request);
        break;
      case "/logout":
        request.getSession().invalidate();
        break;
      case "/session":
        out.print(String.join(",", Collections.list(request.getSession().getAttributeNames())));
        break;
      case "/touch":
        touch(request.getParameterValues("user"), response);
        break;
      case "/expire":
        client.release(request.getParameter("user")).join();
        break;
      case "/async":
        AsyncContext later = request.startAsync();
        askWithoutBlocking(request.getParameter("user"), text -> {
          out.print(text);
          later.complete();
        });
        break;
      case "/":
      case "/course":
      case "/quiz":
      case "/marks":
        out.print("page of " + Objects.toString(loggedInUser(request), "nobody"));
        break;
      default:
        response.setStatus(404);
    }
  }

  private static void logIn(HttpServletRequest request) {
    HttpSession session = request.getSession();
    request.changeSessionId();
    session.setAttribute("user", request.getParameter("user"));
    // Lets a test see a real expiry.
    if (request.getParameter("idle_s") != null) {
      session.setMaxInactiveInterval(Integer.parseInt(request.getParameter("idle_s")));
    }
  }

  private void touch(String[] users, HttpServletResponse response) throws IOException {
    try {
      response.getWriter().print(new Gson().toJson(client.touch(List.of(users)).join()));
      response.setContentType("application/json");
    } catch (CompletionException e) {
      response.setStatus(503);
    }
  }

  private void askWithoutBlocking(String user, Consumer<String> reply) {
    // In Vert.x, Future.fromCompletionStage(…, context) brings the answer to the event loop.
    client.acquire(user, null, "/", null)
        .thenApply(answer -> answer.admitted() ? "in" : answer.waitUrl())
        .exceptionally(noGateAnswers -> "unavailable")
        .thenAccept(reply);
  }
}
