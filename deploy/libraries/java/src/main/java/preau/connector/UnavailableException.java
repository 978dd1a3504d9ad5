package preau.connector;

/** The failure of a call that no gate has answered. */
public final class UnavailableException extends RuntimeException {
  private static final long serialVersionUID = 1L;

  /** Whether the gates run, but refuse the call. That is no outage. */
  final boolean isRefused;

  UnavailableException(String message, boolean isRefused) {
    super(message);
    this.isRefused = isRefused;
  }
}
