package preau.lease;

import static preau.lease.Clock.NEVER;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.LongPredicate;
import preau.v1.Lease.SessionRules;

/** The users who are in, and when the pool's limits end their sessions. */
final class Sessions {
  private static final double IDLE_WARNING_S = 60;

  private static final class Session {
    double began;
    double seen;
    /** Set once the pool's limit is near. */
    double ends = NEVER;
    /** Set while its slot is a reclaimed one. */
    double losesSlot = NEVER;
  }

  /** These users keep their slots until the portal has logged them out. */
  final Set<String> ending = new LinkedHashSet<>();
  /** Mean length of a session; 0 until one has ended. */
  double stay;
  /** The oldest first. */
  private final Map<String, Session> open = new LinkedHashMap<>();

  long inUse() {
    return open.size() + ending.size();
  }

  void begin(String user, double now) {
    Session session = new Session();
    session.began = now;
    session.seen = now;
    open.put(user, session);
  }

  /** Notes a request, and returns whether its user is in. */
  boolean see(String user, double now) {
    Session session = open.get(user);
    if (session != null) {
      session.seen = now;
    }
    return session != null;
  }

  void leave(String user, double now) {
    ending.remove(user);
    Session session = open.remove(user);
    if (session != null) {
      double length = now - session.began;
      stay += stay == 0 ? length : (length - stay) / 16;
    }
  }

  void endNewest(long covered) {
    if (open.size() > covered) {
      for (String user : open.keySet().stream().skip(covered).toList()) {
        open.remove(user);
        ending.add(user);
      }
    }
  }

  /** Ends sessions. isShort gets the number of older ones, and says if when_waiting_s applies. */
  void applyLimits(double now, SessionRules rules, LongPredicate isShort, Slots slots) {
    double warning = rules.getWarningS();
    double idle = limit(rules.getIdleS());
    double longest = limit(rules.getMaxS());
    double shortened = Math.min(longest, limit(rules.getWhenWaitingS()));
    double firstLoss = slots.firstLoss();
    List<String> over = new ArrayList<>();
    long older = 0;
    for (Map.Entry<String, Session> entry : open.entrySet()) {
      Session session = entry.getValue();
      session.losesSlot = older >= slots.count ? firstLoss : NEVER;
      double limit = isShort.test(older++) ? shortened : longest;
      if (now + warning >= session.began + limit) {
        session.ends = Math.min(session.ends, now + Math.min(warning, limit));
      }
      if (now >= session.ends || now >= session.seen + idle) {
        over.add(entry.getKey());
      }
    }
    for (String user : over) {
      leave(user, now);
      ending.add(user);
    }
  }

  /** Returns the end of a session once it is time to warn its user, and before that NEVER. */
  double ends(String user, double now, SessionRules rules) {
    Session session = open.get(user);
    if (session == null) {
      return now;
    }
    double idle = session.seen + limit(rules.getIdleS());
    double notice = Math.min(Math.max(rules.getWarningS(), IDLE_WARNING_S), rules.getIdleS() / 2.0);
    return Math.min(Math.min(session.ends, session.losesSlot), idle - now <= notice ? idle : NEVER);
  }

  private static double limit(int seconds) {
    return seconds == 0 ? NEVER : seconds;
  }
}
