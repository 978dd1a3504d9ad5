package preau.lease;

/** The holder has no lease yet. It keeps trying until it is closed. */
public final class ConnectException extends RuntimeException {
  private static final long serialVersionUID = 1L;

  ConnectException(String message) {
    super(message);
  }
}
