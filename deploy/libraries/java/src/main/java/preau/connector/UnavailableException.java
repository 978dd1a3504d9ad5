package preau.connector;

/** The failure of a call that no gate has answered. */
public final class UnavailableException extends RuntimeException {
  private static final long serialVersionUID = 1L;

  /** Why a call has failed. */
  enum Reason {
    /** No gate answers. */
    OUTAGE,
    /** A gate runs, but this call has failed. */
    REFUSED,
    /** No gate takes this call, because of its size or its content. */
    INVALID
  }

  final Reason reason;

  UnavailableException(String message) {
    this(message, Reason.OUTAGE);
  }

  UnavailableException(String message, Reason reason) {
    super(message);
    this.reason = reason;
  }
}
