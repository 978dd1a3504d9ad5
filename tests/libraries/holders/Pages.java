import jakarta.servlet.annotation.WebServlet;
import jakarta.servlet.http.HttpServlet;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.io.IOException;

/** The portal behind the guide's filter. Its login trusts everyone. */
@WebServlet("/")
public final class Pages extends HttpServlet {
  private static final long serialVersionUID = 1L;

  @Override
  protected void doGet(HttpServletRequest request, HttpServletResponse response)
      throws IOException {
    switch (request.getServletPath()) {
      case "/login" -> request.getSession().setAttribute("user", "pupil");
      case "/logout" -> request.getSession().invalidate();
      default -> response.getWriter().print(request.getAttribute("endsIn") == null ? "out" : "in");
    }
  }
}
