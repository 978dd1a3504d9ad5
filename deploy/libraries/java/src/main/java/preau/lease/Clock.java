package preau.lease;

/** The monotonic clock, in seconds. */
final class Clock {
  static final double NEVER = Double.POSITIVE_INFINITY;
  private static final long ORIGIN = System.nanoTime();

  private Clock() {}

  static double now() {
    return (System.nanoTime() - ORIGIN) / 1e9;
  }

  static long nanos(double seconds) {
    return (long) (Math.max(0, seconds) * 1e9);
  }
}
