package preau.lease;

import static preau.lease.Clock.NEVER;

import java.util.ArrayList;
import java.util.List;
import preau.v1.Lease.Grant;

/** The slots that may be used. The numbered rules are those of the book's protocol page. */
final class Slots {
  /** A region saves up its rate for this long. */
  private static final double BURST_S = 3;

  private record Reclaimed(long slots, double until) {}

  long leaseId;
  long count;
  long target;
  double deadline = -NEVER;
  /** Whether the last request got a grant. */
  boolean isConnected;
  /** Time between two new users; 0 without a rate. */
  double pace;
  private final List<Reclaimed> reclaimed = new ArrayList<>();
  /**
   * The cluster applies a rate to the slots that a lease gains, and can't see one filled again. So
   * under a rate each slot serves one user, and then goes back.
   */
  private long unused;
  /** When a new user may enter, while the cluster grants nothing. */
  private double nextTurn = -NEVER;

  long usable(double now) {
    return now < deadline ? count : 0; // rule 1
  }

  /** Returns the sessions that may go on (rule 5). */
  long covered(double now) {
    reclaimed.removeIf(it -> now >= it.until());
    long covered = usable(now);
    for (Reclaimed it : reclaimed) {
      covered += it.slots();
    }
    return covered;
  }

  double firstLoss() {
    return reclaimed.stream().mapToDouble(Reclaimed::until).min().orElse(NEVER);
  }

  boolean hasRoom(double now, long inUse) {
    return inUse < Math.min(usable(now), target); // rules 2 and 4
  }

  /** Counts a new user, if the rate allows one. */
  boolean takeTurn(double now) {
    if (pace > 0 && unused == 0 && (isConnected || now < nextTurn)) {
      return false;
    }
    unused = Math.max(0, unused - 1);
    nextTurn = Math.min(Math.max(nextTurn, now - BURST_S), now) + pace;
    return true;
  }

  /** Returns the most users who may enter at once. */
  long burst() {
    return pace > 0 ? (long) (BURST_S / pace) + 1 : Long.MAX_VALUE;
  }

  void setPace(double pace) {
    boolean isSlower = pace > this.pace;
    this.pace = pace;
    if (isSlower) {
      unused = Math.min(unused, burst());
    }
  }

  /** Gives up the slots that the next request won't keep, and returns the others. */
  long keep(double now, long inUse, long wanted) {
    long needed = Math.min(target, wanted);
    if (pace > 0 && isConnected) {
      needed = Math.min(needed, inUse + unused);
    }
    count = Math.min(usable(now), Math.max(inUse, needed)); // rule 3
    unused = Math.max(0, Math.min(unused, count - inUse));
    return count;
  }

  /** Takes on the answer to a request. */
  void granted(double sent, long kept, Grant grant) {
    if (grant.getSlots() < kept) { // rule 4
      reclaimed.add(new Reclaimed(kept - grant.getSlots(), deadline));
    }
    unused += Math.max(0, grant.getSlots() - kept);
    leaseId = grant.getLeaseId();
    count = grant.getSlots();
    target = grant.getTarget();
    deadline = sent + grant.getTtlMs() / 1e3 * (1 - grant.getDriftPpm() / 1e6); // rule 1
    isConnected = true;
  }

  void end() {
    leaseId = 0;
    count = 0;
    reclaimed.clear();
  }
}
