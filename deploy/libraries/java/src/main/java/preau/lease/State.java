package preau.lease;

import static preau.lease.Clock.NEVER;
import static preau.lease.Clock.now;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import preau.v1.Lease.GetTermsResponse;
import preau.v1.Lease.Grant;
import preau.v1.Lease.RenewRequest;

/** All that the portal's threads share with the holder's. No method does I/O or calls back. */
final class State {
  /** After this time without a grant, users are warned of the lease's end. */
  private static final double SILENT_S = 5;
  private static final double LIMITS_EVERY_S = 0.25;
  /** After a crash, the slots wait this long for their users. */
  private static final double BACK_WITHIN_S = 60;

  private final Slots slots = new Slots();
  private final Sessions sessions = new Sessions();
  private final Demand demand = new Demand();
  private GetTermsResponse terms = GetTermsResponse.newBuilder().setSpare(1).build();
  private double termsRead;
  /** Sessions beyond this number pay a debt. */
  private long unshortened = Long.MAX_VALUE;
  private double granted = NEVER;
  private double nextLimits;
  private long inherited;
  private double inheritedUntil;
  private boolean isClosing;
  private boolean isSuperseded;

  synchronized boolean enter(String user) {
    double now = now();
    if (sessions.see(user, now)) {
      return slots.covered(now) > 0;
    }
    if (sessions.ending.contains(user) || isClosing || isSuperseded) {
      return false;
    }
    boolean isIn = slots.hasRoom(now, sessions.inUse()) && slots.takeTurn(now);
    demand.note(user, now, isIn);
    if (isIn) {
      sessions.begin(user, now);
    }
    return isIn;
  }

  synchronized void leave(String user) {
    sessions.leave(user, now());
  }

  synchronized Optional<Duration> endsIn(String user) {
    double now = now();
    double ends = sessions.ends(user, now, terms.getSession());
    if (now > granted + SILENT_S && slots.deadline - now <= terms.getSession().getWarningS()) {
      ends = Math.min(ends, slots.deadline);
    }
    return duration(ends - now);
  }

  synchronized Status status(String name) {
    double now = now();
    double reclaim = terms.getOwed() == 0 ? NEVER : termsRead + terms.getReclaimInMs() / 1e3;
    return new Status(name, slots.usable(now), slots.target, sessions.inUse(), demand.refused(),
        terms.getOwed(), duration(reclaim - now), duration(now - granted), isSuperseded);
  }

  synchronized GetTermsResponse terms() {
    return terms;
  }

  /** Returns the users whom the portal has to log out. */
  synchronized List<String> ending() {
    double now = now();
    sessions.endNewest(isClosing ? 0 : slots.covered(now)); // rule 5
    if (now >= nextLimits) {
      nextLimits = now + LIMITS_EVERY_S;
      // Each refused user ends one old session, unless only the rate keeps them out.
      long over = sessions.inUse() - slots.target;
      long waiting = slots.pace > 0 && over < 0 ? 0 : demand.refused() + Math.min(0, over);
      long toEnd = waiting - sessions.ending.size();
      sessions.applyLimits(now, terms.getSession(),
          older -> older < toEnd || older >= unshortened || terms.getOthersWait(), slots);
    }
    return List.copyOf(sessions.ending);
  }

  synchronized boolean isEnding(String user) {
    return sessions.ending.contains(user);
  }

  synchronized void ended(String user) {
    sessions.ending.remove(user);
  }

  synchronized void close() {
    isClosing = true;
  }

  synchronized boolean isClosed() {
    return isClosing && sessions.inUse() == 0;
  }

  synchronized void inherit(long users) {
    inherited = users;
    inheritedUntil = now() + BACK_WITHIN_S;
  }

  /** Returns the users who are in, or those of a crashed run if they are more. */
  synchronized long expected() {
    return Math.max(sessions.inUse(), now() < inheritedUntil ? inherited : 0);
  }

  /** Returns the next request. From now on, the slots that it doesn't keep are gone. */
  synchronized RenewRequest.Builder renewal(double now) {
    long inUse = sessions.inUse();
    demand.forget(now, sessions.stay, slots.hasRoom(now, inUse));
    long users = inUse + demand.refused();
    long spare = demand.spare(Math.max(0, slots.count - users), terms.getSpare());
    long wanted = isClosing ? inUse : Math.max(users + Math.min(spare, slots.burst()), expected());
    long kept = slots.keep(now, inUse, wanted);
    return RenewRequest.newBuilder().setLeaseId(slots.leaseId).setKept(kept).setWanted(wanted);
  }

  synchronized void granted(double sent, long kept, Grant grant) {
    slots.granted(sent, kept, grant);
    granted = now();
  }

  synchronized void setTerms(GetTermsResponse read) {
    terms = read;
    termsRead = now();
    unshortened = read.getShorten() == 0 ? Long.MAX_VALUE : slots.count - read.getShorten();
    slots.setPace(read.getPaceUs() / 1e6);
  }

  synchronized void failed(String reason) {
    slots.isConnected = false;
    switch (reason) {
      case "LEASE_ENDED", "NOT_OWNER" -> slots.end();
      case "LEASE_CLOSING", "NO_SUCH_LEASE" -> slots.leaseId = 0;
      case "STALE_EPOCH" -> isSuperseded = granted != NEVER;
      default -> { }
    }
  }

  /** Gives up all slots, and returns the lease that had them, or 0. */
  synchronized long release() {
    long leaseId = isSuperseded ? 0 : slots.leaseId;
    slots.end();
    return leaseId;
  }

  private static Optional<Duration> duration(double seconds) {
    return Double.isFinite(seconds)
        ? Optional.of(Duration.ofNanos(Clock.nanos(seconds)))
        : Optional.empty();
  }
}
