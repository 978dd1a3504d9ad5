package preau.connector;

/** The failure of a call that no gate has answered. */
public final class UnavailableException extends RuntimeException {
  private static final long serialVersionUID = 1L;

  UnavailableException() {
    super("no gate answers");
  }
}
