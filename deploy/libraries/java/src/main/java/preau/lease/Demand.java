package preau.lease;

import java.util.LinkedHashMap;
import java.util.Map;

/** How many slots to ask for. The cluster reclaims only what an owner asks for. */
final class Demand {
  /** Slots for the users who arrive before the next renewal. */
  static final long SPARE = 16;
  /** Bounds the memory in a flood. */
  private static final int MAX_REFUSED = 100_000;
  private static final double USUAL_STAY_S = 600;
  private static final double GONE_AFTER_S = 10;

  /** When each refused user last tried, the earliest first. */
  private final Map<String, Double> refused = new LinkedHashMap<>();
  private double lastRefusal;
  /** Since the last renewal. */
  private long arrivals;
  private double meanArrivals;

  long refused() {
    return refused.size();
  }

  void note(String user, double now, boolean isAdmitted) {
    arrivals += refused.remove(user) == null ? 1 : 0;
    if (!isAdmitted) {
      refused.put(user, now);
      lastRefusal = now;
      if (refused.size() > MAX_REFUSED) {
        refused.remove(refused.keySet().iterator().next());
      }
    }
  }

  /** A refused user counts for as long as they would have stayed, or until there is room. */
  void forget(double now, double stay, boolean hasRoom) {
    if (hasRoom && now > lastRefusal + GONE_AFTER_S) {
      refused.clear();
    }
    double oldest = now - Math.max(stay == 0 ? USUAL_STAY_S : stay, 2);
    for (var tries = refused.values().iterator(); tries.hasNext() && tries.next() <= oldest; ) {
      tries.remove();
    }
  }

  /** A spare slot can cost another holder's user. Takes free ones, or two for a steady flow. */
  long spare(long idle, long free) {
    meanArrivals += (arrivals - meanArrivals) / 16;
    long steady = Math.min(2, (long) (4 * meanArrivals));
    long forArrivals = Math.min(2 * arrivals, idle + free);
    arrivals = 0;
    return Math.max(steady, Math.max(Math.min(SPARE, free), forArrivals));
  }
}
