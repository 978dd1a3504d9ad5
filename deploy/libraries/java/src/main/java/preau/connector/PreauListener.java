package preau.connector;

import jakarta.servlet.annotation.WebListener;
import jakarta.servlet.http.HttpSession;
import jakarta.servlet.http.HttpSessionEvent;
import jakarta.servlet.http.HttpSessionIdListener;
import jakarta.servlet.http.HttpSessionListener;

/** Releases the user of a session that is invalidated or expires. A new session id does neither. */
@WebListener
public final class PreauListener implements HttpSessionListener, HttpSessionIdListener {
  @Override
  public void sessionIdChanged(HttpSessionEvent event, String oldId) {
    PreauFilter.move(oldId, event.getSession());
  }

  @Override
  public void sessionDestroyed(HttpSessionEvent event) {
    HttpSession session = event.getSession();
    boolean expired;
    try {
      // The servlet API doesn't say why a session ends.
      long idleMs = System.currentTimeMillis() - session.getLastAccessedTime();
      long limitMs = session.getMaxInactiveInterval() * 1000L;
      expired = limitMs > 0 && idleMs >= limitMs;
    } catch (IllegalStateException e) {
      // Some containers refuse to tell the times by now. Expiry is the more cautious guess.
      expired = true;
    }
    PreauFilter.end(session, expired);
  }
}
