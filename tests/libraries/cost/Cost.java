import jakarta.servlet.http.Cookie;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import java.util.Collections;
import java.util.List;
import preau.connector.PreauFilter;

/** Times the filter, on a request that needs no server. */
public final class Cost {
  private static Cookie[] cookies;
  private static Boolean atWork;

  /** Takes no arguments. */
  public static void main(String[] args) throws Exception {
    var request = mock(HttpServletRequest.class, (self, method, it) -> answer(method.getName()));
    var response = mock(HttpServletResponse.class, (self, method, it) -> {
      String[] cookie = ((String) it[1]).split("[=;]");
      cookies = new Cookie[] {new Cookie(cookie[0], cookie[1])};
      return null;
    });
    var filter = new PreauFilter() {
      @Override
      protected Boolean atWork(HttpServletRequest request) {
        return atWork;
      }
    };
    double[] figures = new double[2];
    for (int run = 0; run < 2; run++) {
      int count = run == 0 ? 500_000 : 20_000;
      long began = System.nanoTime();
      for (int nth = 0; nth < count; nth++) {
        atWork = run == 0 ? null : nth % 2 == 0;
        filter.doFilter(request, response, (passed, answer) -> {});
      }
      figures[run] = (System.nanoTime() - began) / 1000.0 / count;
    }
    System.out.printf("Java: %.1f us cached, %.0f us with a call%n", figures[0], figures[1]);
  }

  private static Object answer(String method) {
    return switch (method) {
      case "getRemoteUser" -> "marie";
      case "getContextPath" -> "";
      case "getRequestURI" -> "/";
      case "getCookies" -> cookies;
      case "getHeaderNames" -> Collections.enumeration(List.of("host", "accept", "user-agent"));
      case "getHeaders" -> Collections.enumeration(List.of("x".repeat(40)));
      case "isSecure" -> true;
      default -> null;
    };
  }

  private static <T> T mock(Class<T> kind, InvocationHandler handler) {
    return kind.cast(Proxy.newProxyInstance(kind.getClassLoader(), new Class<?>[] {kind}, handler));
  }
}
